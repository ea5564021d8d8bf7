// With LD_PRELOAD, sets the wall clock of a program five minutes ahead. For doctor_test.py.
#include <ctime>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" int wrong_clock(clockid_t clock, timespec* time) __asm__("clock_gettime");

int wrong_clock(clockid_t clock, timespec* time) {
  const long result = ::syscall(SYS_clock_gettime, clock, time);
  if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += 300;
  return static_cast<int>(result);
}
