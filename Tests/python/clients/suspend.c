// Imitates a suspend: the boot clock runs ahead of the monotonic one by the seconds in the file that SUSPENDED names.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static long long suspended(void) {
    long long seconds = 0;
    int file = syscall(SYS_openat, AT_FDCWD, getenv("SUSPENDED"), O_RDONLY);
    if (read(file, &seconds, sizeof seconds) != sizeof seconds) abort();
    close(file);
    return seconds;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_BOOTTIME) time->tv_sec += suspended();
    return result;
}

// The kernel's timers go by the true boot clock.
static clockid_t timer_clocks[1 << 16];

int timerfd_create(clockid_t clock, int flags) {
    int timer = syscall(SYS_timerfd_create, clock, flags);
    if (timer >= 0) timer_clocks[timer] = clock;
    return timer;
}

int timerfd_settime(int timer, int flags, const struct itimerspec *setting, struct itimerspec *previous) {
    struct itimerspec true_setting = *setting;
    if (timer_clocks[timer] == CLOCK_BOOTTIME && flags & TFD_TIMER_ABSTIME && setting->it_value.tv_sec > 0) {
        long long seconds = setting->it_value.tv_sec - suspended();
        true_setting.it_value.tv_sec = seconds > 0 ? seconds : 1;
    }
    return syscall(SYS_timerfd_settime, timer, flags, &true_setting, previous);
}

// Node reads the boot clock from /proc.
int open(const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    mode_t mode = va_arg(more, mode_t);
    va_end(more);
    if (strcmp(path, "/proc/uptime") != 0) return syscall(SYS_openat, AT_FDCWD, path, flags, mode);
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    int file = memfd_create("uptime", MFD_CLOEXEC);
    dprintf(file, "%ld.%02ld 0.00\n", time.tv_sec, time.tv_nsec / 10000000);
    lseek(file, 0, SEEK_SET);
    return file;
}

int open64(const char *path, int flags, ...) __attribute__((alias("open")));

int __open64_2(const char *path, int flags) { return open(path, flags, 0); }
