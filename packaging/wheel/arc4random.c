// glibc has this function only from 2.36 on. libxcrypt asks it for at most 256 bytes, which is also getentropy's limit.

#include <stdlib.h>
#include <unistd.h>

void arc4random_buf(void *buffer, size_t length) {
    if (getentropy(buffer, length) != 0) abort();
}
