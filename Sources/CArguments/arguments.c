// Swift's runtime finds a program's arguments by way of /proc/self/maps. Without /proc, as in a chroot, it reports none, and a
// member would silently start with its defaults. glibc passes the arguments to constructors, so this one hands them to the runtime.

void _swift_stdlib_overrideUnsafeArgvArgc(char **argv, int argc);

__attribute__((constructor)) static void pass_arguments_to_swift(int argc, char **argv) {
    _swift_stdlib_overrideUnsafeArgvArgc(argv, argc);
}
