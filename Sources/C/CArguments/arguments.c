// Swift's runtime finds a program's arguments by way of /proc/self/maps. Without /proc, as in a chroot, it reports none, and a
// member would silently start with its defaults. glibc passes the arguments to constructors, so this one hands them to the runtime.

#include <stdio.h>
#include <unistd.h>

void _swift_stdlib_overrideUnsafeArgvArgc(char **argv, int argc);

__attribute__((constructor)) static void pass_arguments_to_swift(int argc, char **argv) {
    _swift_stdlib_overrideUnsafeArgvArgc(argv, argc);
    // libdispatch reads its threads' states from /proc when work queues up, and traps if it cannot.
    if (access("/proc/self", F_OK) != 0) {
        fputs("warning: without /proc, this program may crash under load. Run: mount -t proc proc /proc\n", stderr);
    }
}
