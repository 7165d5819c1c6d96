// Shifts the wall clock by the seconds in the file that CLOCK_ERROR names: eight bytes in the machine's order.
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    int file = clock == CLOCK_REALTIME ? open(getenv("CLOCK_ERROR"), O_RDONLY) : -1;
    if (file < 0) return result;
    long long seconds;
    if (read(file, &seconds, sizeof seconds) == sizeof seconds) time->tv_sec += seconds;
    close(file);
    return result;
}
