"""A tree with one of each kind of file and attribute, and a description by which copies of a tree are compared."""
import hashlib
import os
import random
import stat
import struct

from lab import read, write

LARGE = random.Random(1).randbytes(900_000)
# user::rwx, user:1234:r--, group::r--, mask::r--, other::---
ACL = struct.pack("<I" + "HHi" * 5, 2, 1, 7, -1, 2, 4, 1234, 4, 4, -1, 16, 4, -1, 32, 0, -1)


def plant(top):
    for folder in ("thesis/empty", "photos", "closed"):
        os.makedirs(f"{top}/{folder}")
    for name in ("thesis/text", "closed/inside", "-odd\n\udcff name", "n" * 255, "program", "old.+laptop-abcd.txt"):
        write(f"{top}/{name}", os.fsencode(name))
    write(f"{top}/photos/large", LARGE)
    with open(f"{top}/holes", "wb") as file:
        file.seek(1 << 20)
        file.write(b"between holes")
        file.truncate(2 << 20)
    os.link(f"{top}/program", f"{top}/closed/second name")
    os.symlink("/no/such/file", f"{top}/link")
    os.mkfifo(f"{top}/fifo")
    os.setxattr(f"{top}/fifo", "system.posix_acl_access", ACL)
    os.mkfifo(f"{top}/closed/fifo without an ACL")
    for name in ("link", "fifo"):
        os.chown(f"{top}/{name}", 1234, 100, follow_symlinks=False)
        os.setxattr(f"{top}/{name}", "trusted.note", b"kept", follow_symlinks=False)
        os.link(f"{top}/{name}", f"{top}/thesis/{name}", follow_symlinks=False)
    os.chown(f"{top}/program", 1234, 100)
    os.chmod(f"{top}/program", 0o4750)
    os.setxattr(f"{top}/photos/large", "user.place", b"coast")
    os.setxattr(f"{top}/thesis/text", "system.posix_acl_access", ACL)
    os.setxattr(f"{top}/closed", "system.posix_acl_default", ACL)
    os.utime(f"{top}/thesis/text", ns=(1, 1_000_000_000_123_456_789))
    os.chmod(f"{top}/closed", 0o500)


def described(top, folder_times=True):
    out = {}
    for folder, folders, files in os.walk(top):
        for path in (os.path.join(folder, name) for name in folders + files):
            st = os.lstat(path)
            facts = out[os.path.relpath(path, top)] = [st.st_mode, st.st_uid, st.st_gid]
            if folder_times or not stat.S_ISDIR(st.st_mode):
                facts.append(st.st_mtime_ns)
            if stat.S_ISLNK(st.st_mode):
                facts.append(os.readlink(path))
            facts.append({name: os.getxattr(path, name, follow_symlinks=False)
                          for name in os.listxattr(path, follow_symlinks=False)})
            if not stat.S_ISDIR(st.st_mode):
                facts.append(st.st_nlink)
            if stat.S_ISREG(st.st_mode):
                facts.append(hashlib.sha256(read(path)).hexdigest())
    return out
