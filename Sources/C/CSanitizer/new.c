// Gives C++'s `new` and `delete`, which the Swift runtime uses, to a sanitizer's allocator. This file is empty in every other build.
//
// The sanitizer replaces only malloc and free. jemalloc would serve `new` itself, and pass the memory to the sanitizer's free.

#if __has_feature(thread_sanitizer) || __has_feature(address_sanitizer)

#include <malloc.h>
#include <stdlib.h>

static void *allocate(size_t size) { return malloc(size); }
static void *allocate_aligned(size_t size, size_t alignment) { return memalign(alignment, size); }
static void release(void *memory) { free(memory); }

// The array, sized and nothrow forms only add arguments. jemalloc's other forms of `delete` call free.
#define SAME(name, function) extern __typeof__(function) name __attribute__((weak, alias(#function)))
SAME(_Znwm, allocate);
SAME(_Znam, allocate);
SAME(_ZnwmRKSt9nothrow_t, allocate);
SAME(_ZnamRKSt9nothrow_t, allocate);
SAME(_ZnwmSt11align_val_t, allocate_aligned);
SAME(_ZnamSt11align_val_t, allocate_aligned);
SAME(_ZnwmSt11align_val_tRKSt9nothrow_t, allocate_aligned);
SAME(_ZnamSt11align_val_tRKSt9nothrow_t, allocate_aligned);
SAME(_ZdlPvm, release);
SAME(_ZdaPvm, release);
SAME(_ZdlPvmSt11align_val_t, release);
SAME(_ZdaPvmSt11align_val_t, release);

#endif
