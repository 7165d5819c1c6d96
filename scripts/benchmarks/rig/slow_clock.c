// Preloaded by turn_cost.py. Slows the monotonic clock by FACTOR, so that timers keep their true share under callgrind or strace.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <time.h>

#define FIND_REAL(call)                \
    static __typeof__(&call) real = 0; \
    if (!real) real = dlsym(RTLD_NEXT, #call)

int clock_gettime(clockid_t clock, struct timespec *time) {
    FIND_REAL(clock_gettime);
    int result = real(clock, time);
    if (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE) {
        long slowed = START + (time->tv_sec * 1000000000 + time->tv_nsec - START) / FACTOR;
        *time = (struct timespec){slowed / 1000000000, slowed % 1000000000};
    }
    return result;
}

// Dispatch sets absolute times.
int timerfd_settime(int timer, int flags, const struct itimerspec *when, struct itimerspec *old) {
    FIND_REAL(timerfd_settime);
    struct itimerspec later = *when;
    time_t ahead = when->it_value.tv_sec - START / 1000000000;
    if (flags & TFD_TIMER_ABSTIME && ahead >= 0 && ahead < 100000) {
        long due = START + (when->it_value.tv_sec * 1000000000 + when->it_value.tv_nsec - START) * FACTOR;
        later.it_value = (struct timespec){due / 1000000000, due % 1000000000};
    }
    return real(timer, flags, &later, old);
}

static int longer(int ms) { return ms > 0 && ms < 1000000 ? ms * FACTOR : ms; }

int epoll_wait(int poll, struct epoll_event *events, int most, int ms) {
    FIND_REAL(epoll_wait);
    return real(poll, events, most, longer(ms));
}

int epoll_pwait(int poll, struct epoll_event *events, int most, int ms, const sigset_t *mask) {
    FIND_REAL(epoll_pwait);
    return real(poll, events, most, longer(ms), mask);
}
