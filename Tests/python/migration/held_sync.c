// Preloaded by test_file_safety.py. Holds the first sync of a regular file: creates the file $HELD, and waits until that is removed.
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void hold(int descriptor) {
    static int has_held;
    struct stat status;
    if (has_held || fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) return;
    has_held = 1;
    close(open(getenv("HELD"), O_WRONLY | O_CREAT, 0600));
    while (access(getenv("HELD"), F_OK) == 0) usleep(10000);
}

int fsync(int descriptor) {
    hold(descriptor);
    return syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
    hold(descriptor);
    return syscall(SYS_fdatasync, descriptor);
}
