// Coroutines take no stack, whether or not the compiler makes tail calls.
#include "client/task.h"

#include <gtest/gtest.h>

namespace kinfs {
namespace {

constexpr int kManyTasks = 200'000;

Task<int> count_down(int levels, const Promise<int>* bottom) {
  if (levels == 0) co_return co_await *bottom;
  const int below = co_await count_down(levels - 1, bottom);
  co_return below + 1;
}

Task<Unit> take_turn(AsyncMutex* mutex, const Promise<Unit>* go, int number, int* next) {
  const auto guard = co_await mutex->lock();
  co_await *go;
  if (*next == number) ++*next;
  co_return Unit{};
}

TEST(Tasks, RecurseToAnyDepth) {
  const Promise<int> bottom;
  int levels = 0;
  spawn(count_down(kManyTasks, &bottom), [&](int counted) { levels = counted; });
  bottom.set(0);
  EXPECT_EQ(levels, kManyTasks);
}

TEST(Tasks, PassALockThroughAQueueOfAnyLength) {
  AsyncMutex mutex;
  const Promise<Unit> go;
  int next = 0;
  for (int number = 0; number < kManyTasks; ++number) spawn(take_turn(&mutex, &go, number, &next));
  go.set({});
  EXPECT_EQ(next, kManyTasks);
  EXPECT_TRUE(mutex.idle());
}

}  // namespace
}  // namespace kinfs
