#pragma once
#include <stddef.h>

/* One blocking HTTP request through libcurl. The library is loaded at first use, so only those who archive to S3 need it. */
typedef struct {
    const char *method;
    const char *url;
    /* Lines, each ended by a zero byte, and an empty one after the last. */
    const char *headers;
    const void *body;
    size_t body_size;
    /* NULL: the system's authorities. */
    const char *ca_file;
    /* Seconds without any progress after which the request fails. */
    long patience;
    /* A longer response fails the request. */
    size_t response_limit;
} swiftwater_http_request;

typedef struct {
    /* 0: there was no response, and `error` says why. */
    long status;
    /* The caller frees it. */
    char *body;
    size_t body_size;
    char etag[256];
    char content_range[128];
    char error[256];
} swiftwater_http_response;

/* NULL on success, else the reason. Call it once, before the others. */
const char *swiftwater_curl_load(void);

/* A session keeps its connection open between requests. One thread at a time may use it. */
void *swiftwater_curl_open(void);
void swiftwater_curl_close(void *session);
void swiftwater_curl_perform(void *session, const swiftwater_http_request *request, swiftwater_http_response *response);
