// LD_PRELOAD shim that delays each sync by 400 ms while the file GINNEL_SLOW_DISK exists. While
// that file is not empty, syncs do not return at all.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void delay(void) {
  const char* path = getenv("GINNEL_SLOW_DISK");
  struct stat status;
  while (path && stat(path, &status) == 0) {
    usleep(400 * 1000);
    if (status.st_size == 0) return;
  }
}

int fsync(int fd) {
  delay();
  return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd) {
  delay();
  return (int)syscall(SYS_fdatasync, fd);
}
