#include <nghttp2/nghttp2.h>
#include <stddef.h>

/* Distributions patched this function into releases older than 1.57, and not all of them: without it there is no limit to
   lift. */
extern __attribute__((weak)) void nghttp2_option_set_stream_reset_rate_limit(
    nghttp2_option *option, uint64_t burst, uint64_t rate);

/* Switches off nghttp2's own count of reset streams. */
static inline void swiftwater_lift_stream_reset_limit(nghttp2_option *option) {
    if (nghttp2_option_set_stream_reset_rate_limit != NULL)
        nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
}
