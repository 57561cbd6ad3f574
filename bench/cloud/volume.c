// A cloud's network disk, as one file in memory for a loop device. It caps bytes and operations, and delays each operation.
// An operation is at most 256 KiB. There is no volatile cache, so a flush is free.
//
// usage: volume MOUNTPOINT GIB
// Each line of the standard input is MB_PER_S OPERATIONS_PER_S LATENCY_MS BURST_MS RESERVE_MB. It sets the caps. If RESERVE_MB
// is above 0, a line of output tells when memory for so many new megabytes is ready. The program ends with its input.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 35
#include <fuse_lowlevel.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

// The kernel sends at most MAX_REQUESTS at a time, so the queue never overflows.
enum { MAX_REQUESTS = 1024, QUEUE_SLOTS = 4096, OPERATION_BYTES = 256 * 1024, DISK_INODE = 2 };
enum { HUGE_PAGE_BYTES = 2 << 20 };
static const double FOREVER = 1e6;

// Times are in seconds.
typedef struct { double bytesPerSecond, operationsPerSecond, latency, burst; } Caps;
typedef struct { fuse_req_t request; double due; off_t position; size_t size; bool isRead; } Pending;

static char *disk;
static size_t diskBytes;
// For each huge page of the disk.
static bool *wasWritten;
static pthread_t mainThread;

// The lock guards everything below it.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t queueFilled = PTHREAD_COND_INITIALIZER;
static Pending queue[QUEUE_SLOTS];
static unsigned head, tail;
static Caps caps;
// The moments at which the requests so far have been paid for, under each cap.
static double bytesPaidAt, operationsPaidAt;
// Huge pages that were touched ahead of their use. In a virtual machine, the first touch of a gigabyte may take seconds
// of processor time, which a real disk doesn't take from its machine.
static char **reserve;
static size_t reserveCount;

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static double max(double a, double b) { return a > b ? a : b; }

static void enqueue(fuse_req_t request, off_t position, size_t size, bool isRead) {
  double time = now();
  size_t operations = (size + OPERATION_BYTES - 1) / OPERATION_BYTES;
  pthread_mutex_lock(&lock);
  bytesPaidAt = max(bytesPaidAt, time - caps.burst) + size / caps.bytesPerSecond;
  operationsPaidAt = max(operationsPaidAt, time - caps.burst) + operations / caps.operationsPerSecond;
  double due = max(time, max(bytesPaidAt, operationsPaidAt)) + caps.latency;
  queue[tail++ % QUEUE_SLOTS] = (Pending){request, due, position, size, isRead};
  pthread_cond_signal(&queueFilled);
  pthread_mutex_unlock(&lock);
}

static void *replyWhenDue(void *unused) {
  prctl(PR_SET_TIMERSLACK, 1000);
  for (;;) {
    pthread_mutex_lock(&lock);
    while (head == tail) pthread_cond_wait(&queueFilled, &lock);
    Pending next = queue[head++ % QUEUE_SLOTS];
    pthread_mutex_unlock(&lock);
    struct timespec due = {next.due, (next.due - (long)next.due) * 1e9};
    if (next.due > now()) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
    if (next.isRead) fuse_reply_buf(next.request, disk + next.position, next.size);
    else fuse_reply_write(next.request, next.size);
  }
  return NULL;
}

static char *mapHugePages(size_t bytes) {
  int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
  char *memory = mmap(NULL, bytes + HUGE_PAGE_BYTES, PROT_READ | PROT_WRITE, flags, -1, 0);
  if (memory == MAP_FAILED) perror("volume"), _exit(1);
  memory += -(size_t)memory % HUGE_PAGE_BYTES;
  madvise(memory, bytes, MADV_HUGEPAGE);
  return memory;
}

static void fillReserve(double bytes) {
  size_t wanted = (bytes < diskBytes ? bytes : diskBytes) / HUGE_PAGE_BYTES;
  pthread_mutex_lock(&lock);
  size_t missing = wanted > reserveCount ? wanted - reserveCount : 0;
  pthread_mutex_unlock(&lock);
  char *pages = mapHugePages(missing * HUGE_PAGE_BYTES);
  memset(pages, 0, missing * HUGE_PAGE_BYTES);
  pthread_mutex_lock(&lock);
  for (size_t i = 0; i < missing; i++) reserve[reserveCount++] = pages + i * HUGE_PAGE_BYTES;
  pthread_mutex_unlock(&lock);
}

// Moves a page of the reserve under each huge page that is written for the first time.
static void useReserve(off_t position, size_t size) {
  for (size_t page = position / HUGE_PAGE_BYTES; page * HUGE_PAGE_BYTES < position + size; page++) {
    if (wasWritten[page]) continue;
    wasWritten[page] = true;
    pthread_mutex_lock(&lock);
    char *spare = reserveCount > 0 ? reserve[--reserveCount] : NULL;
    pthread_mutex_unlock(&lock);
    if (spare) mremap(spare, HUGE_PAGE_BYTES, HUGE_PAGE_BYTES, MREMAP_MAYMOVE | MREMAP_FIXED, disk + page * HUGE_PAGE_BYTES);
  }
}

// False at the end of the input.
static bool readSettings(void) {
  double megabytes, operations, latencyMs, burstMs, reserveMegabytes;
  if (scanf("%lf %lf %lf %lf %lf", &megabytes, &operations, &latencyMs, &burstMs, &reserveMegabytes) != 5) return false;
  pthread_mutex_lock(&lock);
  caps = (Caps){megabytes * 1e6, operations, latencyMs / 1e3, burstMs / 1e3};
  pthread_mutex_unlock(&lock);
  if (reserveMegabytes > 0) {
    fillReserve(reserveMegabytes * 1e6);
    puts("reserved");
    fflush(stdout);
  }
  return true;
}

static void *followInput(void *unused) {
  while (readSettings()) {}
  // The signal is repeated, because one that arrives just before the main thread's read does not interrupt that read.
  for (;; usleep(10000)) pthread_kill(mainThread, SIGTERM);
  return NULL;
}

static struct stat attributesOf(fuse_ino_t inode) {
  mode_t mode = inode == FUSE_ROOT_ID ? S_IFDIR | 0700 : S_IFREG | 0600;
  return (struct stat){.st_ino = inode, .st_mode = mode, .st_nlink = 1, .st_size = diskBytes};
}

static void onInit(void *unused, struct fuse_conn_info *connection) {
  connection->max_background = connection->congestion_threshold = MAX_REQUESTS;
  connection->want &= ~FUSE_CAP_AUTO_INVAL_DATA;
}

// Every name is the disk.
static void onLookup(fuse_req_t request, fuse_ino_t parent, const char *name) {
  struct fuse_entry_param entry = {
    .ino = DISK_INODE, .attr = attributesOf(DISK_INODE), .attr_timeout = FOREVER, .entry_timeout = FOREVER};
  fuse_reply_entry(request, &entry);
}

static void onGetattr(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info *file) {
  struct stat attributes = attributesOf(inode);
  fuse_reply_attr(request, &attributes, FOREVER);
}

static void onRead(fuse_req_t request, fuse_ino_t inode, size_t size, off_t position, struct fuse_file_info *file) {
  enqueue(request, position, size, true);
}

static void onWrite(
  fuse_req_t request, fuse_ino_t inode, const char *data, size_t size, off_t position, struct fuse_file_info *file) {
  useReserve(position, size);
  memcpy(disk + position, data, size);
  enqueue(request, position, size, false);
}

int main(int count, char **arguments) {
  if (count != 3) return 2;
  diskBytes = atol(arguments[2]) << 30;
  disk = mapHugePages(diskBytes);
  wasWritten = calloc(diskBytes / HUGE_PAGE_BYTES, sizeof *wasWritten);
  reserve = calloc(diskBytes / HUGE_PAGE_BYTES, sizeof *reserve);
  if (!readSettings()) return 2;
  // When memory is short, this process must not wait for the writeback that it serves itself.
  prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);

  struct fuse_lowlevel_ops handlers = {
    .init = onInit, .lookup = onLookup, .getattr = onGetattr, .read = onRead, .write = onWrite};
  struct fuse_args options = FUSE_ARGS_INIT(1, arguments);
  struct fuse_session *session = fuse_session_new(&options, &handlers, sizeof handlers, NULL);
  if (!session || fuse_set_signal_handlers(session) || fuse_session_mount(session, arguments[1])) return 1;
  mainThread = pthread_self();
  pthread_t replier, follower;
  pthread_create(&replier, NULL, replyWhenDue, NULL);
  pthread_create(&follower, NULL, followInput, NULL);
  puts("ready");
  fflush(stdout);
  fuse_session_loop(session);
  // The last process of a namespace unmounts its file systems as it ends. Their writes must fail then, not wait for it.
  close(fuse_session_fd(session));
  _exit(0);
}
