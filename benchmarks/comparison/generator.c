/* Replays prebuilt Kafka requests over many connections. generator.py builds and drives it.
 *
 * usage: generator FRAMES PORT CONNECTIONS DEPTH RATE LOGIN
 *
 * FRAMES is a file of size-prefixed requests, sent in a cycle to 127.0.0.1:PORT with at most DEPTH in flight on each
 * connection. RATE is requests per second over all connections, or 0 for a closed loop. Four big-endian 32-bit
 * integers precede each request in the file: the position of the first error code in its response, the number of error
 * codes, the distance between them, and the minimum size of the response. Each code must be zero. Positions and sizes
 * count from after the size prefix.
 *
 * A SCRAM login cannot be replayed. So for each connection in turn, LOGIN requests in the same format are read from
 * standard input, and each response is written to standard output with its size prefix.
 *
 * It prints "ready" once connected. Each line of standard input then starts a window of that many seconds, after
 * which it prints the line "COUNT SECONDS CPU_SECONDS" and COUNT latencies in seconds, as native doubles.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#ifdef WITH_TLS
#include <openssl/ssl.h>
#endif

enum { PREFIX = 4, EXPECTATIONS = 16, HEAD_MAX = 4096, EVENTS_MAX = 128, SILENCE_SECONDS_MAX = 15 };

struct pending {
    double due;
    uint32_t error_at, error_count, error_stride, response_min;
};

struct connection {
    int fd;
    void *tls;
    long sent, answered;
    struct pending *pending;      /* the requests in flight, by request number modulo the depth */
    size_t received;              /* bytes received of the current response */
    unsigned char head[HEAD_MAX]; /* the start of the response; the rest is discarded */
};

static struct connection *connections;
static long connection_count, depth, in_flight;
static double rate;
static unsigned char *frames;
static size_t frames_size, next_frame;
static double *latencies;
static size_t latency_count, latency_capacity;
static int poller, timer;

static void require(int condition, const char *format, ...) {
    if (condition) return;
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    exit(1);
}

static double seconds_of(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static uint32_t integer_at(const unsigned char *bytes) {
    uint32_t value;
    memcpy(&value, bytes, sizeof value);
    return ntohl(value);
}

static size_t frame_size(const unsigned char *frame) { return PREFIX + integer_at(frame); }

#ifdef WITH_TLS
/* The certificate is not verified: the peer is a broker that the benchmark started on loopback. */
static void start_transport(struct connection *c) {
    static SSL_CTX *context;
    if (!context) context = SSL_CTX_new(TLS_client_method());
    c->tls = SSL_new(context);
    SSL_set_fd(c->tls, c->fd);
    require(SSL_connect(c->tls) == 1, "the TLS handshake failed");
    SSL_clear_mode(c->tls, SSL_MODE_AUTO_RETRY); /* a session ticket must not block the read */
}

static ssize_t transmit(struct connection *c, const void *data, size_t size) { return SSL_write(c->tls, data, size); }

static size_t receive(struct connection *c, void *data, size_t size) {
    int count = SSL_read(c->tls, data, size);
    require(count > 0 || SSL_get_error(c->tls, count) == SSL_ERROR_WANT_READ, "the broker closed the connection");
    return count > 0 ? count : 0;
}
#else
static void start_transport(struct connection *c) { c->tls = NULL; }

static ssize_t transmit(struct connection *c, const void *data, size_t size) { return write(c->fd, data, size); }

static size_t receive(struct connection *c, void *data, size_t size) {
    ssize_t count = read(c->fd, data, size);
    require(count > 0, "the broker closed the connection");
    return count;
}
#endif

static void watch(int fd, struct connection *c) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    require(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event) == 0, "cannot poll a descriptor: %m");
}

static void open_connection(struct connection *c, int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct timeval timeout = {.tv_sec = SILENCE_SECONDS_MAX};
    c->pending = calloc(depth, sizeof *c->pending);
    require(c->pending != NULL, "out of memory");
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    setsockopt(c->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    require(connect(c->fd, (struct sockaddr *)&address, sizeof address) == 0, "cannot connect to port %d: %m", port);
    start_transport(c);
    watch(c->fd, c);
}

static int has_room(const struct connection *c) { return c->sent - c->answered < depth; }

/* Send the request that follows its expectations at `entry`, and return the size of both. */
static size_t send_entry(struct connection *c, const unsigned char *entry, double due) {
    size_t end = EXPECTATIONS + frame_size(entry + EXPECTATIONS);
    for (size_t at = EXPECTATIONS; at < end;) {
        ssize_t count = transmit(c, entry + at, end - at);
        require(count > 0, "cannot send a request: %m");
        at += count;
    }
    c->pending[c->sent++ % depth] =
        (struct pending){due, integer_at(entry), integer_at(entry + 4), integer_at(entry + 8), integer_at(entry + 12)};
    in_flight++;
    return end;
}

static void send_request(struct connection *c, double due) {
    next_frame = (next_frame + send_entry(c, frames + next_frame, due)) % frames_size;
}

static void complete_response(struct connection *c) {
    size_t size = c->received - PREFIX;
    require(c->answered < c->sent, "the broker sent a response without a request");
    struct pending request = c->pending[c->answered++ % depth];
    size_t response_min = request.response_min;
    for (size_t i = 0, at = request.error_at; i < request.error_count; i++, at += request.error_stride) {
        require(size >= at + 2, "a response of %zu bytes has no error code at byte %zu", size, at);
        require(PREFIX + at + 2 <= HEAD_MAX, "the error codes must be in the first %d bytes", HEAD_MAX);
        int16_t error = c->head[PREFIX + at] << 8 | c->head[PREFIX + at + 1];
        require(error == 0, "the broker returned error code %d", error);
    }
    require(size >= response_min, "a response has %zu bytes, expected at least %zu", size, response_min);
    if (latency_count == latency_capacity) {
        latency_capacity = 2 * latency_capacity + 65536;
        latencies = realloc(latencies, latency_capacity * sizeof *latencies);
        require(latencies != NULL, "out of memory");
    }
    latencies[latency_count++] = seconds_of(CLOCK_MONOTONIC) - request.due;
    in_flight--;
    c->received = 0;
}

static void read_responses(struct connection *c) {
    static unsigned char buffer[256 << 10];
    size_t size = receive(c, buffer, sizeof buffer);
    for (size_t at = 0; at < size;) {
        size_t count = (c->received < PREFIX ? PREFIX : frame_size(c->head)) - c->received;
        if (count > size - at) count = size - at;
        if (c->received < HEAD_MAX) {
            size_t room = HEAD_MAX - c->received;
            memcpy(c->head + c->received, buffer + at, count < room ? count : room);
        }
        at += count;
        c->received += count;
        if (c->received >= PREFIX && c->received == frame_size(c->head)) complete_response(c);
    }
}

/* Closed loop: send the next request after each response, until `end`. */
static void fill(struct connection *c, double end) {
    for (double now; has_room(c) && (now = seconds_of(CLOCK_MONOTONIC)) < end;) send_request(c, now);
}

/* Fixed rate: send the due requests and return the next request number. A delayed request keeps its due time. */
static long send_due(long next, long total, double start) {
    static long turn; /* continues in the next window, as the cycle of requests does */
    for (; next < total && has_room(&connections[turn]); next++) {
        double due = start + next / rate;
        if (due > seconds_of(CLOCK_MONOTONIC)) {
            struct itimerspec alarm = {.it_value = {(time_t)due, (long)((due - (time_t)due) * 1e9)}};
            timerfd_settime(timer, TFD_TIMER_ABSTIME, &alarm, NULL);
            break;
        }
        send_request(&connections[turn], due);
        turn = (turn + 1) % connection_count;
    }
    return next;
}

static void run_window(double seconds) {
    double start = seconds_of(CLOCK_MONOTONIC), cpu = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    long total = rate * seconds, next = 0;
    latency_count = 0;
    for (long i = 0; !rate && i < connection_count; i++) fill(&connections[i], start + seconds);
    while ((next = send_due(next, total, start)) < total || in_flight) {
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(poller, events, EVENTS_MAX, SILENCE_SECONDS_MAX * 1000);
        require(count > 0 || (count < 0 && errno == EINTR), "no response for %d seconds", SILENCE_SECONDS_MAX);
        for (int i = 0; i < count; i++) {
            struct connection *c = events[i].data.ptr;
            if (c) {
                read_responses(c);
                if (!rate) fill(c, start + seconds);
            } else {
                uint64_t expirations;
                require(read(timer, &expirations, sizeof expirations) > 0, "cannot read the timer: %m");
            }
        }
    }
    printf("%zu %f %f\n", latency_count, seconds_of(CLOCK_MONOTONIC) - start, seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu);
    fwrite(latencies, sizeof *latencies, latency_count, stdout);
    fflush(stdout);
}

static void relay_login_request(struct connection *c) {
    unsigned char entry[HEAD_MAX], *frame = entry + EXPECTATIONS;
    require(fread(entry, EXPECTATIONS + PREFIX, 1, stdin) == 1, "the login request is missing");
    require(EXPECTATIONS + frame_size(frame) <= sizeof entry, "a login request exceeds %d bytes", HEAD_MAX);
    require(fread(frame + PREFIX, integer_at(frame), 1, stdin) == 1, "the login request is incomplete");
    send_entry(c, entry, 0);
    while (in_flight) read_responses(c);
    require(frame_size(c->head) <= HEAD_MAX, "a login response exceeds %d bytes", HEAD_MAX);
    fwrite(c->head, frame_size(c->head), 1, stdout);
    fflush(stdout);
}

static void load_frames(const char *path) {
    struct stat status;
    FILE *file = fopen(path, "rb");
    require(file && fstat(fileno(file), &status) == 0, "cannot open %s: %m", path);
    frames_size = status.st_size;
    frames = malloc(frames_size);
    require(frames && fread(frames, frames_size, 1, file) == 1, "cannot read %s", path);
    fclose(file);
}

int main(int count, char **arguments) {
    require(count == 7, "usage: generator FRAMES PORT CONNECTIONS DEPTH RATE LOGIN");
    signal(SIGPIPE, SIG_IGN);
    load_frames(arguments[1]);
    connection_count = atol(arguments[3]);
    depth = atol(arguments[4]);
    rate = atof(arguments[5]);
    require(connection_count > 0 && depth > 0, "needs a connection and a depth of at least 1");
    connections = calloc(connection_count, sizeof *connections);
    require(connections != NULL, "out of memory");
    poller = epoll_create1(0);
    timer = timerfd_create(CLOCK_MONOTONIC, 0);
    watch(timer, NULL);
    for (long i = 0; i < connection_count; i++) {
        open_connection(&connections[i], atoi(arguments[2]));
        for (int left = atoi(arguments[6]); left > 0; left--) relay_login_request(&connections[i]);
    }
    puts("ready");
    fflush(stdout);
    for (double seconds; scanf("%lf", &seconds) == 1;) run_window(seconds);
    return 0;
}
