// Fills two nodes with a state in RocksDB, restarts one, and adds a third under load.
//
// Usage: rocksdb_test FOLDER MIB     FOLDER must not exist; the test removes it at the end
//
// The new node is a second process of this program, so that its memory can be measured.
#include "rocks_store.hpp"
#include "support/counted_reads.hpp"

#include <libraft/libraft.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <malloc.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <semaphore>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::uint64_t kMib = 1u << 20;
constexpr std::uint64_t kValueBytes = 4096;
constexpr std::uint64_t kSmallStateMib = 100;
constexpr std::uint64_t kMemoryMax = 64 * kMib;
constexpr std::uint64_t kStorageMax = 1024 * kMib;
/// The newest file of the log, wherever the log ends in it, and a little of the others.
constexpr std::uint64_t kRestartReadsMax = libraft::WalOptions{}.segment_bytes + 2 * kMib;
constexpr std::uint64_t kRestartedId = 2;
constexpr auto kPatience = 10min;

void require(bool is_true, const std::string& what) {
  if (!is_true) throw std::runtime_error("failed: " + what);
}

/// Files come and go meanwhile.
std::uint64_t bytes_in(const std::string& folder) {
  std::uint64_t sum = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    std::error_code gone;
    const std::uint64_t size = at->file_size(gone);
    if (!gone) sum += size;
  }
  return sum;
}

std::uint64_t heap_bytes() {
  const struct mallinfo2 heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

libraft::Peer peer(std::uint64_t id) {
  return {{id}, "127.0.0.1:" + std::to_string(7340 + id)};
}

std::unique_ptr<libraft::RaftNode> start_member(std::uint64_t id, const std::string& folder,
                                                std::unique_ptr<RocksStore> store,
                                                libraft::FileSystem* files = nullptr) {
  libraft::NodeSetup setup{.id = {id}, .members = {peer(1), peer(2)}};
  setup.make_storage = [&] { return libraft::wal_storage(folder + "/raft", {.files = files}); };
  if (id == 3) {
    setup.members = {peer(3)};
    setup.join = peer(1);
  }
  setup.logger = libraft::stderr_logger(libraft::LogLevel::warning);
  setup.adjust = [id](libraft::NodeOptions& options) {
    options.apply_stall_max = libraft::Duration::max();  // the query of this test reads the whole state
    if (id == kRestartedId) options.scrub_pause = 1h;    // the scrub would add to the reads of a restart
  };
  return libraft::start_node(setup, std::move(store)).value();
}

std::string hash_of(libraft::RaftNode& node) {
  libraft::ReadOptions options;
  options.timeout = kPatience;
  return std::string(node.query("", options).value().reply.view());
}

/// Gets the hash of the state on the standard input when the load has ended.
void be_the_new_node(const std::string& folder) {
  const auto node = start_member(3, folder, std::make_unique<RocksStore>(folder));
  std::uint64_t heap_max = 0;
  std::uint64_t storage_max = 0;
  for (const auto end = Clock::now() + kPatience; node->wait_applied({1}, 5ms).error();) {
    require(Clock::now() < end && node->status().state == libraft::NodeState::running, "the new node gets the state");
    heap_max = std::max(heap_max, heap_bytes());
    storage_max = std::max(storage_max, bytes_in(folder + "/raft"));
  }
  std::cout << "new node: heap of " << heap_max / kMib << " MiB, storage of " << storage_max / kMib << " MiB"
            << std::endl;
  std::string hash;
  require(std::getline(std::cin, hash) && hash_of(*node) == hash, "the new node has the same pairs");
  require(node->metrics().snapshots_installed == 1, "the new node needs exactly one snapshot");
  require(heap_max < kMemoryMax, "the new node needs less than 64 MiB of memory");
  require(storage_max < kStorageMax && bytes_in(folder + "/transfers") == 0, "the new node keeps no second copy");
}

class Trial {
 public:
  explicit Trial(std::string folder) : folder_(std::move(folder)) {
    require(std::filesystem::create_directory(folder_), folder_ + " is new");
  }
  Trial(const Trial&) = delete;
  Trial& operator=(const Trial&) = delete;
  ~Trial() {
    nodes_.clear();
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }

  void run(std::uint64_t mib) {
    start(1);
    start(2);
    fill_to(kSmallStateMib);
    check_restarts();
    fill_to(mib);
    check_restarts();
    add_node();
    std::cout << "largest storage of a node: " << storage_bytes_max_ / kMib << " MiB" << std::endl;
    require(storage_bytes_max_ < kStorageMax, "the storage of each node stays below 1 GiB");
  }

 private:
  [[nodiscard]] std::string folder_of(std::uint64_t id) const { return folder_ + "/" + std::to_string(id); }

  void start(std::uint64_t id) {
    auto store = std::make_unique<RocksStore>(folder_of(id));
    stores_[id] = store.get();
    nodes_[id] = start_member(id, folder_of(id), std::move(store), id == kRestartedId ? &reads_ : nullptr);
  }

  /// Writes this many new pairs at once, and waits for them.
  void write(std::uint64_t count) {
    std::counting_semaphore<> ended(0);
    std::atomic<std::uint64_t> failures{0};
    libraft::SubmitOptions options;
    options.timeout = 120s;
    for (std::uint64_t left = count; left > 0; --left) {
      const std::string key = std::to_string(1'000'000'000 + ++pairs_);
      libraft::Bytes command((key + ' ').append(key).append(kValueBytes, static_cast<char>(pairs_)));
      nodes_.at(1)->async_submit(std::move(command), options, [&](std::error_code error, const libraft::Applied&) {
        if (error) ++failures;
        ended.release();
      });
    }
    for (std::uint64_t left = count; left > 0; --left) ended.acquire();
    require(failures == 0, "all writes succeed");
    for (const auto& [id, node] : nodes_) {
      storage_bytes_max_ = std::max(storage_bytes_max_, bytes_in(folder_of(id) + "/raft"));
    }
  }
  void fill_to(std::uint64_t mib) {
    while (pairs_ * kValueBytes < mib * kMib) write(1024);
  }

  /// The length of the log varies between two compactions whatever the size of the state, so the restarts follow one.
  /// Their time includes that of RocksDB.
  void check_restarts() {
    require(nodes_.at(kRestartedId)->read_index() && nodes_.at(kRestartedId)->snapshot(1min),
            "the node compacts its log");
    Seconds shortest = Seconds::max();
    std::uint64_t read_max = 0;
    for (int round = 0; round < 7; ++round) {
      nodes_.erase(kRestartedId);
      reads_.take();
      const Clock::time_point begin = Clock::now();
      start(kRestartedId);
      shortest = std::min<Seconds>(shortest, Clock::now() - begin);
      read_max = std::max(read_max, reads_.take());
    }
    std::cout << "restart with " << pairs_ * kValueBytes / kMib << " MiB: " << shortest.count() << " s at best, "
              << read_max / 1024 << " KiB read at most" << std::endl;
    require(read_max <= kRestartReadsMax, "a restart reads little more than one file of the log");
    write(1);
  }

  /// Leaves out the memtables, which the load fills.
  [[nodiscard]] std::uint64_t own_heap_bytes() const {
    const std::uint64_t memtables = stores_.at(1)->memtable_bytes() + stores_.at(2)->memtable_bytes();
    const std::uint64_t heap = heap_bytes();
    return heap - std::min(heap, memtables);
  }

  void add_node() {
    const libraft::Term term = nodes_.at(1)->status().term;
    const std::uint64_t pairs_before = pairs_;
    const std::uint64_t heap_before = own_heap_bytes();
    std::uint64_t heap_max = heap_before;
    const Clock::time_point begin = Clock::now();
    const std::string program = std::filesystem::read_symlink("/proc/self/exe");
    std::unique_ptr<FILE, int (*)(FILE*)> newcomer(
        // NOLINTNEXTLINE(bugprone-command-processor): the test starts itself
        ::popen(("'" + program + "' --new '" + folder_of(3) + "'").c_str(), "we"), ::pclose);
    require(newcomer != nullptr, "the new node starts");
    for (auto next = begin; nodes_.at(1)->status().configuration.voters.size() < 3; next += 10ms) {
      require(Clock::now() - begin < kPatience, "the new node becomes a voter");
      std::this_thread::sleep_until(next);  // paces the load
      write(8);
      heap_max = std::max(heap_max, own_heap_bytes());
    }
    std::cout << "transfer: " << Seconds(Clock::now() - begin).count() << " s beside " << pairs_ - pairs_before
              << " writes; the heap of the old nodes grew by " << (heap_max - heap_before) / kMib << " MiB"
              << std::endl;
    require(nodes_.at(1)->status().term == term, "there is no election");
    std::fputs((hash_of(*nodes_.at(1)) + '\n').c_str(), newcomer.get());
    require(::pclose(newcomer.release()) == 0, "the new node passes its checks");
    require(heap_max - heap_before < kMemoryMax, "the sender needs less than 64 MiB of memory");
  }

  const std::string folder_;
  const std::shared_ptr<libraft::FileSystem> files_ = libraft::posix_file_system();
  libraft::test::CountedReads reads_{*files_};
  std::map<std::uint64_t, std::unique_ptr<libraft::RaftNode>> nodes_;
  std::map<std::uint64_t, const RocksStore*> stores_;
  std::uint64_t pairs_ = 0;
  std::uint64_t storage_bytes_max_ = 0;
};

}  // namespace

int main(int argc, char** argv) try {
  if (argc == 3 && std::string(argv[1]) == "--new") {
    be_the_new_node(argv[2]);
    return 0;
  }
  require(argc == 3 && std::stoull(argv[2]) >= 2 * kSmallStateMib,
          "the arguments are a new folder and at least 200 MiB");
  Trial(argv[1]).run(std::stoull(argv[2]));
  std::cout << "passed\n";
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
