/* Loaded before libc into a broker under chaos: moves its wall clock, slows its disk and lets it fail, as a shared page says.
 *
 * CHAOS_CONTROL names a file of four 64-bit integers: wall clock offset in ms, delay of each sync in us, delay of
 * each positioned write in us, and the errno that each of both fails with (0: none). A negative delay blocks
 * until it is changed. The monotonic clock stays true: that is what a jump of the wall clock is.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

struct control {
    int64_t clock_offset_ms;
    int64_t sync_delay_us;
    int64_t write_delay_us;
    int64_t write_errno;
};

static const volatile struct control *control;

__attribute__((constructor)) static void begin(void) {
    const char *path = getenv("CHAOS_CONTROL");
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) return;
    void *page = mmap(NULL, sizeof(struct control), PROT_READ, MAP_SHARED, file, 0);
    if (page != MAP_FAILED) control = page;
    close(file);
}

#define REAL(name) ({ static __typeof__(name) *real; if (!real) real = dlsym(RTLD_NEXT, #name); real; })

static void delay(const volatile int64_t *setting) {
    int64_t us;
    while ((us = *setting) < 0) usleep(10000);
    struct timespec rest = {us / 1000000, us % 1000000 * 1000};
    if (us > 0) nanosleep(&rest, NULL);
}

static int fails(void) {
    if (!control || !control->write_errno) return 0;
    errno = (int)control->write_errno;
    return 1;
}

int clock_gettime(clockid_t id, struct timespec *at) {
    int failed = REAL(clock_gettime)(id, at);
    if (!failed && control && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
        int64_t ms = control->clock_offset_ms, ns = at->tv_nsec + ms % 1000 * 1000000;
        at->tv_sec += ms / 1000;
        if (ns < 0) { ns += 1000000000; at->tv_sec--; }
        if (ns >= 1000000000) { ns -= 1000000000; at->tv_sec++; }
        at->tv_nsec = ns;
    }
    return failed;
}

int gettimeofday(struct timeval *restrict at, void *restrict zone) {
    struct timespec now;
    (void)zone;
    if (clock_gettime(CLOCK_REALTIME, &now)) return -1;
    at->tv_sec = now.tv_sec;
    at->tv_usec = now.tv_nsec / 1000;
    return 0;
}

time_t time(time_t *at) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (at) *at = now.tv_sec;
    return now.tv_sec;
}

int fdatasync(int file) {
    if (control) delay(&control->sync_delay_us);
    if (fails()) return -1;
    return REAL(fdatasync)(file);
}

int fsync(int file) {
    if (control) delay(&control->sync_delay_us);
    if (fails()) return -1;
    return REAL(fsync)(file);
}

ssize_t pwrite(int file, const void *data, size_t size, off_t at) {
    if (control) delay(&control->write_delay_us);
    if (fails()) return -1;
    return REAL(pwrite)(file, data, size, at);
}

ssize_t pwrite64(int file, const void *data, size_t size, off64_t at) {
    if (control) delay(&control->write_delay_us);
    if (fails()) return -1;
    return REAL(pwrite64)(file, data, size, at);
}

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t at) {
    if (control) delay(&control->write_delay_us);
    if (fails()) return -1;
    return REAL(pwritev)(file, parts, count, at);
}

ssize_t pwritev64(int file, const struct iovec *parts, int count, off64_t at) {
    if (control) delay(&control->write_delay_us);
    if (fails()) return -1;
    return REAL(pwritev64)(file, parts, count, at);
}

ssize_t pwritev2(int file, const struct iovec *parts, int count, off_t at, int flags) {
    if (control) delay(&control->write_delay_us);
    if (fails()) return -1;
    return REAL(pwritev2)(file, parts, count, at, flags);
}

ssize_t pwritev64v2(int file, const struct iovec *parts, int count, off64_t at, int flags) {
    if (control) delay(&control->write_delay_us);
    if (fails()) return -1;
    return REAL(pwritev64v2)(file, parts, count, at, flags);
}
