// Appends 200 items exactly once, with protobuf-c and gRPC's C core. Usage: append HOST:PORT,...

#include <err.h>
#include <grpc/byte_buffer_reader.h>
#include <grpc/grpc.h>
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#else
#include <grpc/grpc_security.h>
#endif
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "swiftwater/v1/cluster.pb-c.h"

enum { MAX_MEMBERS = 9 };
static grpc_channel *members[MAX_MEMBERS];
static int member_count, current;
static grpc_completion_queue *queue;

// One unary call to the current member. The caller frees `response` and `details`.
static grpc_status_code attempt(const char *method, grpc_slice request, grpc_byte_buffer **response, grpc_slice *details) {
    // The deadline is what gets us away from a frozen member.
    gpr_timespec deadline = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_seconds(2, GPR_TIMESPAN));
    grpc_call *rpc = grpc_channel_create_call(members[current], NULL, 0, queue, grpc_slice_from_static_string(method), NULL, deadline, NULL);
    grpc_byte_buffer *message = grpc_raw_byte_buffer_create(&request, 1);
    grpc_metadata_array headers = {0}, trailers = {0};
    grpc_status_code status;
    grpc_op steps[] = {
        {.op = GRPC_OP_SEND_INITIAL_METADATA},
        {.op = GRPC_OP_SEND_MESSAGE, .data.send_message = {message}},
        {.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT},
        {.op = GRPC_OP_RECV_INITIAL_METADATA, .data.recv_initial_metadata = {&headers}},
        {.op = GRPC_OP_RECV_MESSAGE, .data.recv_message = {response}},
        {.op = GRPC_OP_RECV_STATUS_ON_CLIENT, .data.recv_status_on_client = {&trailers, &status, details, NULL}},
    };
    if (grpc_call_start_batch(rpc, steps, sizeof steps / sizeof *steps, NULL, NULL) != GRPC_CALL_OK) errx(1, "cannot call %s", method);
    grpc_completion_queue_next(queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
    grpc_metadata_array_destroy(&headers);
    grpc_metadata_array_destroy(&trailers);
    grpc_byte_buffer_destroy(message);
    grpc_call_unref(rpc);
    return status;
}

static ProtobufCMessage *unpack(grpc_byte_buffer *buffer, const ProtobufCMessageDescriptor *type) {
    grpc_byte_buffer_reader reader;
    if (!buffer || !grpc_byte_buffer_reader_init(&reader, buffer)) errx(1, "no %s", type->name);
    grpc_slice bytes = grpc_byte_buffer_reader_readall(&reader);
    ProtobufCMessage *message = protobuf_c_message_unpack(type, NULL, GRPC_SLICE_LENGTH(bytes), GRPC_SLICE_START_PTR(bytes));
    if (!message) errx(1, "invalid %s", type->name);
    grpc_slice_unref(bytes);
    grpc_byte_buffer_reader_destroy(&reader);
    return message;
}

// Tries the members in turn for 30 seconds. That is safe for reads, and for writes with a request_id.
static void *call(const char *method, const ProtobufCMessage *request, const ProtobufCMessageDescriptor *response_type) {
    grpc_slice packed = grpc_slice_malloc(protobuf_c_message_get_packed_size(request));
    protobuf_c_message_pack(request, GRPC_SLICE_START_PTR(packed));
    ProtobufCMessage *response = NULL;
    for (time_t deadline = time(NULL) + 30; !response;) {
        grpc_byte_buffer *buffer = NULL;
        grpc_slice details;
        grpc_status_code status = attempt(method, packed, &buffer, &details);
        int may_retry = status == GRPC_STATUS_UNAVAILABLE || status == GRPC_STATUS_UNKNOWN || status == GRPC_STATUS_DEADLINE_EXCEEDED;
        if (status == GRPC_STATUS_OK) {
            response = unpack(buffer, response_type);
        } else if (may_retry && time(NULL) < deadline) {
            current = (current + 1) % member_count;
            usleep(50000);
        } else {
            errx(1, "%s: %s", method, grpc_slice_to_c_string(details));
        }
        grpc_byte_buffer_destroy(buffer);
        grpc_slice_unref(details);
    }
    grpc_slice_unref(packed);
    return response;
}

int main(int argc, char **argv) {
    if (argc != 2) errx(64, "usage: append HOST:PORT,...");
    setlinebuf(stdout);
    grpc_init();
    queue = grpc_completion_queue_create_for_next(NULL);
    for (char *address; member_count < MAX_MEMBERS && (address = strsep(&argv[1], ","));)
        members[member_count++] = grpc_channel_create(address, grpc_insecure_credentials_create(), NULL);

    Swiftwater__V1__OpenSessionRequest opening = SWIFTWATER__V1__OPEN_SESSION_REQUEST__INIT;
    Swiftwater__V1__OpenSessionResponse *session =
        call("/swiftwater.v1.Cluster/OpenSession", &opening.base, &swiftwater__v1__open_session_response__descriptor);
    for (int number = 1; number <= 200; number++) {
        char key[] = "example/c", item[16];
        snprintf(item, sizeof item, "%d", number);
        // A retry repeats the sequence, so the cluster applies the write once.
        Swiftwater__V1__RequestId id = SWIFTWATER__V1__REQUEST_ID__INIT;
        id.session_id = session->session_id;
        id.sequence = number;
        id.lowest_awaited = number;
        Swiftwater__V1__AppendRequest request;
        swiftwater__v1__append_request__init(&request);
        request.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)key};
        request.addition_case = SWIFTWATER__V1__APPEND_REQUEST__ADDITION_ITEM;
        request.item = item;
        request.request_id = &id;
        protobuf_c_message_free_unpacked(call("/swiftwater.v1.KV/Append", &request.base, &swiftwater__v1__append_response__descriptor), NULL);
        if (number % 50 == 0) printf("appended %d\n", number);
    }
    protobuf_c_message_free_unpacked(&session->base, NULL);
}
