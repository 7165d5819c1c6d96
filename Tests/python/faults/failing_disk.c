// Preloaded into a member by test_failing_disks.py: makes one system call on its data directory fail.
//
// Each call is named "CALL FILE", with the digits left out of FILE, and appended to the file DISK_CALLS. The DISK_FAIL_NTH call
// named DISK_FAIL fails with the errno DISK_FAIL_WITH; with 0 it never returns.
#define _GNU_SOURCE
#include <ctype.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int fails(const char *call, const char *file) {
    static atomic_int count;
    char name[512];
    int end = sprintf(name, "%s ", call);
    for (; *file; file++)
        if (!isdigit(*file)) name[end++] = *file;
    name[end] = 0;
    int is_hit = !strcmp(name, getenv("DISK_FAIL")) && ++count == atoi(getenv("DISK_FAIL_NTH"));
    int calls = open(getenv("DISK_CALLS"), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    dprintf(calls, "%s\n", name);
    close(calls);
    if (is_hit) errno = atoi(getenv("DISK_FAIL_WITH"));
    while (is_hit && errno == 0) sleep(1000);
    return is_hit;
}

static int fails_on(const char *call, int descriptor) {
    char link[64], path[4096] = "";
    sprintf(link, "/proc/self/fd/%d", descriptor);
    return readlink(link, path, sizeof path - 1) > 0 && path[0] == '/' && fails(call, strrchr(path, '/') + 1);
}

#define REAL(call) ((__typeof__(&call))dlsym(RTLD_NEXT, #call))

ssize_t pwrite(int file, const void *bytes, size_t count, off_t at) { return fails_on("pwrite", file) ? -1 : REAL(pwrite)(file, bytes, count, at); }
ssize_t pread(int file, void *bytes, size_t count, off_t at) { return fails_on("pread", file) ? -1 : REAL(pread)(file, bytes, count, at); }
int fdatasync(int file) { return fails_on("fdatasync", file) ? -1 : REAL(fdatasync)(file); }
int fsync(int file) { return fails_on("fsync", file) ? -1 : REAL(fsync)(file); }
int ftruncate(int file, off_t size) { return fails_on("ftruncate", file) ? -1 : REAL(ftruncate)(file, size); }
int posix_fallocate(int file, off_t at, off_t size) { return fails_on("fallocate", file) ? errno : REAL(posix_fallocate)(file, at, size); }
int unlinkat(int in, const char *name, int flags) { return fails("unlink", name) ? -1 : REAL(unlinkat)(in, name, flags); }
int renameat(int in, const char *name, int to, const char *new) { return fails("rename", name) ? -1 : REAL(renameat)(in, name, to, new); }
int openat(int in, const char *name, int flags, ...) { return flags & O_CREAT && fails("create", name) ? -1 : REAL(openat)(in, name, flags, 0600); }
