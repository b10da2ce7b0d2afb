/* Injects faults of the disk and the clocks into one process. The library is loaded before libc (LD_PRELOAD) and
 * replaces calls for files and clocks. The faults are in a file that is mapped here and written by the test
 * (`harness/faults.rs`, which has the same layout). The file also has counters of the affected operations.
 *
 * A clock jump changes the times that the process reads, but not its timeouts: these are relative, and the kernel
 * measures them with the real clocks. */

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* Kinds of files, as bits. */
enum { LOG = 1, SNAPSHOTS = 2, OTHERS = 4 };

struct faults {
    /* Delay of each sync and each write. */
    uint64_t sync_delay_us;
    uint64_t write_delay_us;
    /* Syncs and writes of these files hang while this is set. */
    uint64_t hung;
    /* Writes to these files beyond the reserved space fail with ENOSPC. */
    uint64_t full;
    /* All writes to these files fail with ENOSPC, as on a copy-on-write file system without free space. */
    uint64_t overcommitted;
    /* The next sync of each of these kinds of files fails. Later syncs succeed: the kernel reports an error once. */
    uint64_t sync_errors;
    /* Offsets of the clocks. The offset of the monotonic clock must never decrease. */
    int64_t wall_ms;
    int64_t monotonic_ms;
    /* Time for which the machine was suspended: the monotonic clock does not include it, the other clocks do. */
    int64_t suspended_ms;
    /* Numbers of affected operations. */
    uint64_t delayed;
    uint64_t hung_calls;
    uint64_t refused;
    uint64_t failed;
};

static volatile struct faults *faults;

static void give_up(const char *why) {
    dprintf(STDERR_FILENO, "fault injection: %s: %s\n", why, strerror(errno));
    abort();
}

__attribute__((constructor)) static void map_faults(void) {
    const char *path = getenv("FAULTS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0) give_up("cannot open the file in FAULTS");
    void *mapping = mmap(NULL, sizeof(struct faults), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapping == MAP_FAILED) give_up("cannot map the file");
    close(fd);
    faults = mapping;
}

static void count(volatile uint64_t *counter) { __atomic_fetch_add(counter, 1, __ATOMIC_SEQ_CST); }

static void sleep_us(uint64_t us) {
    struct timespec left = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {}
}

/* The kind of a file, by its name. */
static uint64_t kind_of(int fd) {
    char link[64], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length < 0) return OTHERS;
    path[length] = 0;
    const char *name = strrchr(path, '/');
    if (name && strncmp(name, "/log-", 5) == 0) return LOG;
    if (name && strncmp(name, "/snap-", 6) == 0) return SNAPSHOTS;
    return OTHERS;
}

static void delay_or_hang(int fd, uint64_t delay_us) {
    if (!faults) return;
    if (delay_us) {
        count(&faults->delayed);
        sleep_us(delay_us);
    }
    if (faults->hung && (faults->hung & kind_of(fd))) {
        count(&faults->hung_calls);
        while (faults->hung & kind_of(fd)) sleep_us(1000);
    }
}

/* Returns 1 and sets errno if the file is of one of the kinds in `full`. */
static int fail_if_full(int fd, uint64_t full) {
    if (!full || !(full & kind_of(fd))) return 0;
    count(&faults->refused);
    errno = ENOSPC;
    return 1;
}

/* ---- Files --------------------------------------------------------------------------------------------------------*/

static int sync_file(int fd, long call) {
    delay_or_hang(fd, faults ? faults->sync_delay_us : 0);
    if (faults && faults->sync_errors) {
        uint64_t kind = kind_of(fd);
        if (__atomic_fetch_and(&faults->sync_errors, ~kind, __ATOMIC_SEQ_CST) & kind) {
            count(&faults->failed);
            errno = EIO;
            return -1;
        }
    }
    return syscall(call, fd);
}

int fsync(int fd) { return sync_file(fd, SYS_fsync); }

int fdatasync(int fd) { return sync_file(fd, SYS_fdatasync); }

/* Whether a write extends the file. On a full disk only such writes fail, since reserved space stays usable. */
static int extends_file(int fd, const struct iovec *parts, int count, off_t offset) {
    struct stat file;
    if (fstat(fd, &file) != 0) return 0;
    for (int part = 0; part < count; part++) offset += parts[part].iov_len;
    return offset > file.st_size;
}

static ssize_t write_file(int fd, const struct iovec *parts, int count, off_t offset) {
    delay_or_hang(fd, faults ? faults->write_delay_us : 0);
    if (faults && fail_if_full(fd, faults->overcommitted)) return -1;
    if (faults && faults->full && extends_file(fd, parts, count, offset) && fail_if_full(fd, faults->full)) return -1;
    return syscall(SYS_pwritev, fd, parts, count, offset, 0);
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
    return write_file(fd, parts, count, offset);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) {
    return write_file(fd, parts, count, offset);
}

int fallocate(int fd, int mode, off_t offset, off_t length) {
    uint64_t full = faults ? faults->full | faults->overcommitted : 0;
    return fail_if_full(fd, full) ? -1 : syscall(SYS_fallocate, fd, mode, offset, length);
}

int fallocate64(int fd, int mode, off64_t offset, off64_t length) { return fallocate(fd, mode, offset, length); }

/* ---- Clocks -------------------------------------------------------------------------------------------------------*/

static void add_ms(struct timespec *time, int64_t ms) {
    int64_t ns = time->tv_nsec + ms % 1000 * 1000000;
    time->tv_sec += ms / 1000 + ns / 1000000000;
    time->tv_nsec = ns % 1000000000;
    if (time->tv_nsec < 0) {
        time->tv_nsec += 1000000000;
        time->tv_sec -= 1;
    }
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result != 0 || !faults) return result;
    switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
        add_ms(time, faults->wall_ms + faults->suspended_ms);
        break;
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_MONOTONIC_COARSE:
        add_ms(time, faults->monotonic_ms);
        break;
    case CLOCK_BOOTTIME:
        add_ms(time, faults->monotonic_ms + faults->suspended_ms);
        break;
    }
    return result;
}
