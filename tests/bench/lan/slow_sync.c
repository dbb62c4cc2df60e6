// For LD_PRELOAD: each fsync and fdatasync on a disk takes at least SYNC_US. Those on a FUSE mount are left alone,
// since the server of that mount pays for them.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int sync_slowly(long call, int fd) {
  struct timespec until;
  clock_gettime(CLOCK_MONOTONIC, &until);
  const long ns = until.tv_nsec + SYNC_US * 1000L;
  until = (struct timespec){until.tv_sec + ns / 1000000000, ns % 1000000000};
  const int result = (int)syscall(call, fd), error = errno;
  struct statx file;
  const int is_on_disk = statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &file) == 0 && file.stx_dev_major != 0;
  while (is_on_disk && clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL) == EINTR) {
  }
  errno = error;
  return result;
}

int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_slowly(SYS_fdatasync, fd); }
