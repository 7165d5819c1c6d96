// Prepares the leak check that AddressSanitizer runs at exit. This file is empty in every other build.

#if __has_feature(address_sanitizer)

#include <sanitizer/lsan_interface.h>
#include <stdlib.h>
#include <unistd.h>

// A Swift object stores the address of its weak references' side table in shifted form, so a live table looks unreachable.
const char *__lsan_default_suppressions(void) { return "leak:formWeakReference"; }
const char *__lsan_default_options(void) { return "print_suppressions=0"; }

// The check can outlast the alarm that limits a member's shutdown. The sanitizer registers it first, so it runs after this handler.
static void cancel_alarm(void) { alarm(0); }
__attribute__((constructor)) static void register_exit_handler(void) { atexit(cancel_alarm); }

#endif
