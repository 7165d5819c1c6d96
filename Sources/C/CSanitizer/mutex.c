// Tells ThreadSanitizer about a contended Synchronization.Mutex. This file is empty in every other build.
//
// A Mutex locks and unlocks inline, with atomics that the sanitizer sees. Under contention it calls into libswiftSynchronization, which
// is not instrumented, so everything that the Mutex guards would look like a race. These functions take the place of the library's.
// Should a toolchain rename them, the false reports return: no true one is lost.

#if __has_feature(thread_sanitizer)

#define _GNU_SOURCE
#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>
#include <stdint.h>

#define LOCK_SLOW "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK_SLOW "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define SWIFT __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

// `handle` is also the address of the atomic, so these functions synchronize with the inline paths.
SWIFT void lock_slow(uint32_t thread, SELF void *handle) __asm__(LOCK_SLOW);
SWIFT void unlock_slow(SELF void *handle) __asm__(UNLOCK_SLOW);

static __typeof__(lock_slow) *library_lock;
static __typeof__(unlock_slow) *library_unlock;

__attribute__((constructor)) static void find_library_functions(void) {
    library_lock = dlsym(RTLD_NEXT, LOCK_SLOW);
    library_unlock = dlsym(RTLD_NEXT, UNLOCK_SLOW);
}

SWIFT void lock_slow(uint32_t thread, SELF void *handle) {
    library_lock(thread, handle);
    __tsan_acquire(handle);
}

SWIFT void unlock_slow(SELF void *handle) {
    __tsan_release(handle);
    library_unlock(handle);
}

#endif
