// What the programs and Debian 12's static libraries use, and glibc 2.28 lacks.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// With 0, libstdc++ always counts references atomically.
char __libc_single_threaded = 0;

pid_t gettid(void) {
  return (pid_t)syscall(SYS_gettid);
}

int open_tree(int directory, const char* path, unsigned flags) {
  return (int)syscall(SYS_open_tree, directory, path, flags);
}

int move_mount(int from_directory, const char* from, int to_directory, const char* to, unsigned flags) {
  return (int)syscall(SYS_move_mount, from_directory, from, to_directory, to, flags);
}

int fsopen(const char* type, unsigned flags) {
  return (int)syscall(SYS_fsopen, type, flags);
}

int fspick(int directory, const char* path, unsigned flags) {
  return (int)syscall(SYS_fspick, directory, path, flags);
}

int fsconfig(int context, unsigned command, const char* key, const void* value, int number) {
  return (int)syscall(SYS_fsconfig, context, command, key, value, number);
}

int fsmount(int context, unsigned flags, unsigned attributes) {
  return (int)syscall(SYS_fsmount, context, flags, attributes);
}

typedef int (*ClockWait)(pthread_cond_t*, pthread_mutex_t*, clockid_t, const struct timespec*);
static ClockWait glibc_clock_wait;

__attribute__((constructor(101))) static void find_clock_wait(void) {
  glibc_clock_wait = (ClockWait)dlsym(RTLD_NEXT, "pthread_cond_clockwait");
}

// Before glibc 2.30, this waits by the wall clock. Setting that clock back then makes one wait longer.
int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* deadline) {
  if (glibc_clock_wait) return glibc_clock_wait(condition, mutex, clock, deadline);
  const long second_ns = 1000000000;
  struct timespec now;
  struct timespec end;
  clock_gettime(clock, &now);
  clock_gettime(CLOCK_REALTIME, &end);
  end.tv_sec += deadline->tv_sec - now.tv_sec - 1;
  end.tv_nsec += deadline->tv_nsec - now.tv_nsec + second_ns;
  end.tv_sec += end.tv_nsec / second_ns;
  end.tv_nsec %= second_ns;
  return pthread_cond_timedwait(condition, mutex, &end);
}
