// Delays or drops the datagrams of a process, and delays the syncs and reads of its files, if it is
// loaded with LD_PRELOAD. mod.rs writes the rules while the process runs.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define CUT UINT32_MAX
// Half of the datagrams are lost.
#define LOSSY (CUT - 1)
// The limit of the queue. A link with 1 Gbit/s carries a third of it in 150 ms.
#define QUEUED_BYTES (64 << 20)
// Sockets with queued datagrams. A node has one for the other nodes.
#define SOCKETS 8
#define SECOND_NS 1000000000LL
// How often a call that waits looks for a repair.
#define LOOK_EVERY_US 10000

// The file that FAULT_RULES names. mod.rs has the offsets of the fields.
static volatile struct {
    uint32_t sync_ms, read_ms;
    uint32_t delayed_calls;
    char path[PATH_MAX];
    uint32_t delay_us[1 << 16];  // by the port of the receiver
} *rules;

__attribute__((constructor)) static void map_rules(void) {
    const char *path = getenv("FAULT_RULES");
    int file = path ? open(path, O_RDWR) : -1;
    rules = mmap(NULL, sizeof *rules, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (rules == MAP_FAILED) {
        perror("FAULT_RULES cannot be mapped");
        _exit(1);
    }
    close(file);
}

static int64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * SECOND_NS + now.tv_nsec;
}

// The disk.

static int is_on_slow_disk(int fd) {
    char link[32], path[PATH_MAX] = "";
    const char *slow = (const char *)rules->path;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strncmp(path, slow, strlen(slow)) == 0;
}

// Waits for `*ms`, which a repair sets to 0 meanwhile.
static void wait_for_disk(int fd, volatile uint32_t *ms) {
    if (*ms == 0 || !is_on_slow_disk(fd)) return;
    __atomic_fetch_add(&rules->delayed_calls, 1, __ATOMIC_RELAXED);
    for (int64_t start = now_ns(), left; (left = *ms * 1000LL - (now_ns() - start) / 1000) > 0;)
        usleep(left < LOOK_EVERY_US ? left : LOOK_EVERY_US);
}

// The constructors of other libraries may read before `map_rules` has run.
#define AFTER(ms, call, fd, ...) (rules ? wait_for_disk(fd, &rules->ms) : (void)0, syscall(call, fd, ##__VA_ARGS__))

int fsync(int fd) { return AFTER(sync_ms, SYS_fsync, fd); }
int fdatasync(int fd) { return AFTER(sync_ms, SYS_fdatasync, fd); }
ssize_t read(int fd, void *to, size_t size) { return AFTER(read_ms, SYS_read, fd, to, size); }
ssize_t pread(int fd, void *to, size_t size, off_t at) { return AFTER(read_ms, SYS_pread64, fd, to, size, at); }
ssize_t pread64(int fd, void *to, size_t size, off64_t at) { return AFTER(read_ms, SYS_pread64, fd, to, size, at); }

// The network.

// A socket stays open for its queued datagrams, also if the process closes its own descriptor.
struct duplicate {
    int fd, users;
    ino_t inode;
};

struct datagram {
    TAILQ_ENTRY(datagram) queue;
    int64_t due_ns;
    struct duplicate *socket;
    struct msghdr message;
    struct iovec payload;
    struct sockaddr_storage to;
    _Alignas(struct cmsghdr) char control_and_payload[];
};

// Ordered by `due_ns`.
static TAILQ_HEAD(datagrams, datagram) queue = TAILQ_HEAD_INITIALIZER(queue);
static size_t queued_bytes;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_new_first = PTHREAD_COND_INITIALIZER;
static pthread_once_t sender_started = PTHREAD_ONCE_INIT;

static struct duplicate duplicates[SOCKETS];

static struct duplicate *duplicate(int socket) {
    struct stat status;
    struct duplicate *unused = NULL;
    if (fstat(socket, &status) != 0) return NULL;
    for (struct duplicate *one = duplicates; one < duplicates + SOCKETS; one++) {
        if (one->users == 0) {
            unused = one;
        } else if (one->inode == status.st_ino) {
            one->users++;
            return one;
        }
    }
    if (unused) *unused = (struct duplicate){fcntl(socket, F_DUPFD_CLOEXEC, 0), 1, status.st_ino};
    return unused;
}

static void release(struct duplicate *socket) {
    if (--socket->users == 0) close(socket->fd);
}

static void *send_when_due(void *unused) {
    pthread_mutex_lock(&lock);
    for (;;) {
        struct datagram *first = TAILQ_FIRST(&queue);
        if (!first) {
            pthread_cond_wait(&has_new_first, &lock);
        } else if (first->due_ns > now_ns()) {
            struct timespec due = {first->due_ns / SECOND_NS, first->due_ns % SECOND_NS};
            pthread_cond_clockwait(&has_new_first, &lock, CLOCK_MONOTONIC, &due);
        } else {
            TAILQ_REMOVE(&queue, first, queue);
            pthread_mutex_unlock(&lock);
            syscall(SYS_sendmsg, first->socket->fd, &first->message, 0);
            pthread_mutex_lock(&lock);
            queued_bytes -= first->payload.iov_len;
            release(first->socket);
            free(first);
        }
    }
    return unused;
}

static void start_sender(void) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, send_when_due, NULL) != 0) abort();
}

static void enqueue(int socket, const struct msghdr *message, size_t size, uint32_t delay_us) {
    struct datagram *new = malloc(sizeof *new + message->msg_controllen + size), *earlier;
    if (!new) return;
    new->due_ns = now_ns() + delay_us * 1000LL;
    new->payload = (struct iovec){new->control_and_payload + message->msg_controllen, 0};
    new->message = *message;
    new->message.msg_name = memcpy(&new->to, message->msg_name, message->msg_namelen);
    new->message.msg_control = memcpy(new->control_and_payload, message->msg_control, message->msg_controllen);
    new->message.msg_iov = &new->payload;
    new->message.msg_iovlen = 1;
    for (struct iovec *part = message->msg_iov; part < message->msg_iov + message->msg_iovlen; part++) {
        memcpy((char *)new->payload.iov_base + new->payload.iov_len, part->iov_base, part->iov_len);
        new->payload.iov_len += part->iov_len;
    }

    pthread_once(&sender_started, start_sender);
    pthread_mutex_lock(&lock);
    if (queued_bytes + size > QUEUED_BYTES || !(new->socket = duplicate(socket))) {
        free(new);
    } else {
        queued_bytes += size;
        TAILQ_FOREACH_REVERSE(earlier, &queue, datagrams, queue) if (earlier->due_ns <= new->due_ns) break;
        if (earlier) {
            TAILQ_INSERT_AFTER(&queue, earlier, new, queue);
        } else {
            TAILQ_INSERT_HEAD(&queue, new, queue);
            pthread_cond_signal(&has_new_first);
        }
    }
    pthread_mutex_unlock(&lock);
}

// quinn sends all datagrams with this call.
ssize_t sendmsg(int socket, const struct msghdr *message, int flags) {
    // The port has the same place in the addresses of IPv6.
    const struct sockaddr_in *to = message->msg_name;
    int has_port = to && (to->sin_family == AF_INET || to->sin_family == AF_INET6);
    uint32_t delay_us = has_port ? rules->delay_us[ntohs(to->sin_port)] : 0;
    if (delay_us == LOSSY) delay_us = random() % 2 ? CUT : 0;
    if (delay_us == 0) return syscall(SYS_sendmsg, socket, message, flags);
    size_t size = 0;
    for (size_t part = 0; part < message->msg_iovlen; part++) size += message->msg_iov[part].iov_len;
    if (delay_us != CUT) enqueue(socket, message, size, delay_us);
    return size;
}

// A real link delivers the last datagrams of a process, such as the close of a connection.
__attribute__((destructor)) static void deliver_the_rest(void) {
    pthread_mutex_lock(&lock);
    struct datagram *last = TAILQ_LAST(&queue, datagrams);
    int64_t left_ns = last ? last->due_ns - now_ns() : 0;
    pthread_mutex_unlock(&lock);
    if (left_ns > 0) usleep(left_ns / 1000 + LOOK_EVERY_US);
}
