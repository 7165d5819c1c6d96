// Loads a server on loopback with prepared requests, and compares every response with a pattern.
//
//   replay DIRECTORY PORT CONNECTIONS IN_FLIGHT SECONDS REQUEST_BYTES GREETING_RESPONSE_BYTES
//
// DIRECTORY holds `greeting`, which each connection sends first; `requests`, all of one length; the expected `response`; and its `mask`,
// which is zero where a response may differ. Once connected, the program stops until SIGCONT, so that its parent can leave the cost of
// connecting out of a measurement. At the end, it prints the number of responses and the seconds that they took.
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { PATIENCE_SECONDS = 30, MAX_EVENTS = 256 };

struct file {
    unsigned char *bytes;
    size_t size;
};

struct connection {
    int socket;
    // Bytes of the current response that have arrived.
    size_t received;
};

static struct file requests, response, mask;
static size_t request_size;
static unsigned char input[1 << 18];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static size_t least(size_t a, size_t b) { return a < b ? a : b; }

static struct file load(const char *name) {
    struct stat status;
    int descriptor = open(name, O_RDONLY);
    if (descriptor < 0 || fstat(descriptor, &status) < 0) err(1, "cannot open %s", name);
    struct file file = {malloc(status.st_size + 1), status.st_size};
    if (read(descriptor, file.bytes, file.size) != status.st_size) err(1, "cannot read %s", name);
    close(descriptor);
    return file;
}

static int open_connection(int port, struct file greeting, ssize_t greeting_response_size) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct timeval patience = {.tv_sec = PATIENCE_SECONDS};
    int on = 1;
    int descriptor = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    if (connect(descriptor, (struct sockaddr *)&address, sizeof address) < 0) err(1, "cannot connect to port %d", port);
    if (greeting.size == 0) return descriptor;
    if (write(descriptor, greeting.bytes, greeting.size) != (ssize_t)greeting.size) err(1, "cannot send the greeting");
    if (recv(descriptor, input, greeting_response_size, MSG_WAITALL) != greeting_response_size) errx(1, "no response to the greeting");
    return descriptor;
}

static void send_requests(struct connection *connection, size_t count) {
    static size_t next;
    for (size_t left = count * request_size; left > 0;) {
        ssize_t written = write(connection->socket, requests.bytes + next, least(left, requests.size - next));
        if (written <= 0) err(1, "cannot send a request");
        next = (next + written) % requests.size;
        left -= written;
    }
}

// Returns the number of responses that have become complete.
static size_t receive_responses(struct connection *connection) {
    ssize_t size = read(connection->socket, input, sizeof input);
    if (size <= 0) errx(1, "the server closed a connection");
    size_t complete = 0;
    for (size_t start = 0; start < (size_t)size;) {
        size_t offset = connection->received;
        size_t length = least(size - start, response.size - offset);
        unsigned char difference = 0;
        for (size_t i = 0; i < length; i++) difference |= (input[start + i] ^ response.bytes[offset + i]) & mask.bytes[offset + i];
        if (difference) errx(1, "unexpected response: %.*s", (int)least(size - start, 200), input + start);
        start += length;
        connection->received = (offset + length) % response.size;
        if (connection->received == 0) complete++;
    }
    return complete;
}

int main(int count, char **words) {
    if (count != 8) errx(64, "usage: replay DIRECTORY PORT CONNECTIONS IN_FLIGHT SECONDS REQUEST_BYTES GREETING_RESPONSE_BYTES");
    if (chdir(words[1]) < 0) err(1, "cannot enter %s", words[1]);
    struct file greeting = load("greeting");
    requests = load("requests");
    response = load("response");
    mask = load("mask");
    size_t connection_count = atoi(words[3]);
    size_t in_flight = atoi(words[4]);
    request_size = atoi(words[6]);

    int poller = epoll_create1(0);
    struct connection *connections = calloc(connection_count, sizeof *connections);
    for (size_t i = 0; i < connection_count; i++) {
        connections[i].socket = open_connection(atoi(words[2]), greeting, atoi(words[7]));
        epoll_ctl(poller, EPOLL_CTL_ADD, connections[i].socket, &(struct epoll_event){.events = EPOLLIN, .data.ptr = &connections[i]});
    }

    raise(SIGSTOP);
    double began = now();
    double end = began + atof(words[5]);
    for (size_t i = 0; i < connection_count; i++) send_requests(&connections[i], in_flight);
    size_t sent = connection_count * in_flight;
    size_t answered = 0;
    while (answered < sent) {
        struct epoll_event events[MAX_EVENTS];
        int ready = epoll_wait(poller, events, MAX_EVENTS, PATIENCE_SECONDS * 1000);
        if (ready == 0) errx(1, "no response for %d s", PATIENCE_SECONDS);
        for (int i = 0; i < ready; i++) {
            size_t complete = receive_responses(events[i].data.ptr);
            answered += complete;
            if (now() >= end) continue;
            send_requests(events[i].data.ptr, complete);
            sent += complete;
        }
    }
    printf("%zu %f\n", answered, now() - began);
}
