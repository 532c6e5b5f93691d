// Measures the Raft library of dqlite as raft_bench measures libraft: three processes, durable writes to the leader.
// scripts/bench-vs-dqlite.sh builds and runs it.
//
// Usage: dqlite_raft_bench FOLDER WINDOW BYTES SECONDS ADDRESS ADDRESS ADDRESS
#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

constexpr int kNodes = 3;
constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kWarmUpNs = kSecondNs;
// The default of 1024 would take a snapshot, and close the segment of the log, many times a second.
constexpr unsigned kSnapshotEntries = 250'000;
// Latencies are counted in steps of one microsecond. Longer ones share the last step.
constexpr size_t kLatencyUsMax = 1'000'000;

static unsigned window;
static size_t command_bytes;
static uint64_t measured_ns;

static struct raft node;
static struct raft_buffer* batch;
static unsigned in_flight;
static uint64_t begin_ns;  // of the measurement; zero until this node leads
static uint64_t completed;
static uint32_t latencies[kLatencyUsMax];

[[noreturn]] static void fail(const char* what, const char* why) {
  fprintf(stderr, "dqlite_raft_bench: %s: %s\n", what, why);
  _exit(1);
}

static void check(int status, const char* what) {
  if (status != 0) fail(what, raft_strerror(status));
}

static void* allocate(size_t bytes) {
  void* const memory = raft_calloc(1, bytes);
  if (memory == nullptr) fail("cannot allocate", "out of memory");
  return memory;
}

// The state machine. Each command begins with the time of its call.

static int apply(struct raft_fsm*, const struct raft_buffer* command, void** result) {
  *result = nullptr;
  if (in_flight == 0) return 0;  // on a follower
  --in_flight;
  const uint64_t now_ns = uv_hrtime();
  if (now_ns < begin_ns) return 0;
  uint64_t called_ns;
  memcpy(&called_ns, command->base, sizeof called_ns);
  const uint64_t us = (now_ns - called_ns) / 1000;
  ++latencies[us < kLatencyUsMax ? us : kLatencyUsMax - 1];
  ++completed;
  return 0;
}

static int save(struct raft_fsm*, struct raft_buffer* parts[], unsigned* count) {
  *count = 1;
  *parts = allocate(sizeof **parts);
  **parts = (struct raft_buffer){.base = allocate(8), .len = 8};
  return 0;
}

static int restore(struct raft_fsm*, struct raft_buffer* state) {
  raft_free(state->base);
  return 0;
}

// The load.

static size_t percentile_us(uint64_t percent) {
  size_t us = 0;
  for (uint64_t seen = latencies[0]; seen * 100 < completed * percent; seen += latencies[us]) ++us;
  return us;
}

[[noreturn]] static void report(uint64_t now_ns) {
  if (completed == 0) fail("cannot measure", "no command was complete in time");
  printf("{\"ops_per_s\":%.0f,\"p50_us\":%zu,\"p99_us\":%zu}\n", 1e9 * (double)completed / (double)(now_ns - begin_ns),
         percentile_us(50), percentile_us(99));
  _exit(fflush(stdout) == 0 ? 0 : 1);
}

static void on_applied(struct raft_apply* request, int status, void*) {
  check(status, "a command failed");
  raft_free(request);
}

// Runs after each turn of the loop. One call fills the window, which is the fastest way to use this library.
static void fill_window(uv_check_t*) {
  if (raft_state(&node) != RAFT_LEADER) return;
  const uint64_t now_ns = uv_hrtime();
  if (begin_ns == 0) begin_ns = now_ns + kWarmUpNs;
  if (now_ns >= begin_ns + measured_ns) report(now_ns);
  const unsigned count = window - in_flight;
  if (count == 0) return;
  for (unsigned i = 0; i < count; ++i) {
    batch[i] = (struct raft_buffer){.base = allocate(command_bytes), .len = command_bytes};
    memcpy(batch[i].base, &now_ns, sizeof now_ns);
  }
  in_flight = window;
  check(raft_apply(&node, allocate(sizeof(struct raft_apply)), batch, count, on_applied), "cannot submit");
}

[[noreturn]] static void run_node(int number, const char* parent_folder, char* const addresses[]) {
  char folder[4096];
  snprintf(folder, sizeof folder, "%s/%d", parent_folder, number + 1);
  if (mkdir(folder, 0700) != 0) fail(folder, "cannot create this folder");
  uv_loop_t* const loop = uv_default_loop();
  struct raft_uv_transport transport = {};
#ifdef TRANSPORT_HAS_VERSION  // in releases after 0.15
  transport.version = 1;
#endif
  struct raft_io io = {};
  struct raft_fsm machine = {.version = 1, .apply = apply, .snapshot = save, .restore = restore};
  check(raft_uv_tcp_init(&transport, loop), "cannot make the transport");
  check(raft_uv_init(&io, loop, folder, &transport), "cannot make the storage");
  check(raft_init(&node, &io, &machine, (raft_id)number + 1, addresses[number]), "cannot make the node");
  raft_set_snapshot_threshold(&node, kSnapshotEntries);

  struct raft_configuration members;
  raft_configuration_init(&members);
  for (int i = 0; i < kNodes; ++i)
    check(raft_configuration_add(&members, (raft_id)i + 1, addresses[i], RAFT_VOTER), "cannot add a member");
  check(raft_bootstrap(&node, &members), "cannot bootstrap");
  if (raft_start(&node) != 0) fail("cannot start", raft_errmsg(&node));

  batch = allocate(window * sizeof *batch);
  uv_check_t after_turn;
  uv_check_init(loop, &after_turn);
  uv_check_start(&after_turn, fill_window);
  uv_run(loop, UV_RUN_DEFAULT);
  fail("cannot measure", "the loop has ended");
}

int main(int argc, char* argv[]) {
  if (argc != 5 + kNodes) fail("usage", "dqlite_raft_bench FOLDER WINDOW BYTES SECONDS ADDRESS ADDRESS ADDRESS");
  window = (unsigned)strtoul(argv[2], nullptr, 10);
  command_bytes = strtoul(argv[3], nullptr, 10);
  measured_ns = strtoul(argv[4], nullptr, 10) * kSecondNs;
  if (window == 0 || measured_ns == 0 || command_bytes == 0 || command_bytes % 8 != 0)
    fail("usage", "the numbers must be positive, and BYTES a multiple of 8");
  signal(SIGPIPE, SIG_IGN);

  pid_t children[kNodes];
  for (int i = 0; i < kNodes; ++i) {
    children[i] = fork();
    if (children[i] < 0) fail("cannot start a node", "fork has failed");
    if (children[i] > 0) continue;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    srand((unsigned)getpid());  // for the election timeouts
    run_node(i, argv[1], argv + 5);
  }
  // The leader ends first, unless a node fails.
  int status = 1;
  const pid_t first = wait(&status);
  for (int i = 0; i < kNodes; ++i) {
    if (children[i] == first) continue;
    kill(children[i], SIGKILL);
    waitpid(children[i], nullptr, 0);
  }
  return status == 0 ? 0 : 1;
}
