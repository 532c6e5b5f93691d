// Many groups share the writes, the descriptors and the maintenance of one log.
#include "shared_log_fixture.hpp"
#include "storage/forwarding_files.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <future>
#include <mutex>
#include <new>
#include <stdexcept>
#include <thread>

namespace libraft::test::shared_logs {
namespace {

/// Counts the open files, and calls a function before each sync of one.
class WatchedFiles final : public storage::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  Result<std::uint64_t> free_bytes(const std::string& path) override {
    ++measurements;
    return ForwardingFileSystem::free_bytes(path);
  }

  std::function<void()> before_sync;
  std::atomic<int> open_files{0};
  std::atomic<int> measurements{0};

 private:
  class Watched final : public storage::ForwardingFile {
   public:
    Watched(WatchedFiles& owner, std::unique_ptr<File> file) : ForwardingFile(std::move(file)), owner_(owner) {
      ++owner_.open_files;
    }
    ~Watched() override { --owner_.open_files; }

    std::error_code sync() override {
      if (owner_.before_sync) owner_.before_sync();
      return ForwardingFile::sync();
    }

   private:
    WatchedFiles& owner_;
  };

  std::unique_ptr<File> wrap(const std::string&, std::unique_ptr<File> file) override {
    return std::make_unique<Watched>(*this, std::move(file));
  }
};

/// A log with its thread, which waits in a sync while the test begins writes. So they all meet in the next turn.
class HeldLog {
 public:
  struct Answer {
    std::uint64_t group = 0;
    std::error_code error;
    std::uint64_t turn = 0;  ///< the number of syncs of the log's files before it
  };

  HeldLog(std::uint64_t count, std::uint64_t segment_bytes) : groups(segment_bytes) {
    groups.options.files = &files_;
    groups.settings.has_thread = true;
    files_.before_sync = [this] {
      std::unique_lock lock(mutex_);
      ++syncs_;
      is_waiting_ = is_held_;
      changed_.notify_all();
      changed_.wait(lock, [this] { return !is_held_; });
    };
    groups.open();
    for (std::uint64_t group = 0; group <= count; ++group) groups.run(group, Do().format());
    std::unique_lock lock(mutex_);
    is_held_ = true;
    lock.unlock();
    begin(0, Do().entries(1, 1, 1));
    lock.lock();
    changed_.wait(lock, [this] { return is_waiting_; });
  }
  HeldLog(const HeldLog&) = delete;
  HeldLog& operator=(const HeldLog&) = delete;
  ~HeldLog() {
    release();
    groups.close();
  }

  void begin(std::uint64_t group, const testkit::StorageCommand& command) {
    Call& call = calls_.emplace_back(*this, group, command);
    if (!groups[group].begin_write(call.command.batch(), call)) throw std::logic_error("the write was declined");
  }

  /// Lets the thread go on, and returns the answers in their order, without that of the group 0.
  std::vector<Answer> release() {
    std::unique_lock lock(mutex_);
    is_held_ = false;
    changed_.notify_all();
    changed_.wait(lock, [this] { return answers_.size() == calls_.size(); });
    return {answers_.begin() + 1, answers_.end()};
  }

  Groups groups;

 private:
  struct Call final : WriteListener {
    Call(HeldLog& of, std::uint64_t in, testkit::StorageCommand what)
        : owner(of), group(in), command(std::move(what)) {}
    void on_written(std::error_code error) noexcept override {
      const std::lock_guard lock(owner.mutex_);
      if (!error) owner.groups.models[group].apply(command);
      owner.answers_.push_back({group, error, owner.syncs_});
      owner.changed_.notify_all();
    }

    HeldLog& owner;
    const std::uint64_t group;
    const testkit::StorageCommand command;
  };

  WatchedFiles files_{groups.disk};
  std::deque<Call> calls_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  bool is_held_ = false;
  bool is_waiting_ = false;
  std::uint64_t syncs_ = 0;
  std::vector<Answer> answers_;
};

testkit::StorageCommand first_entry(std::size_t bytes) {
  return Do().entry(testkit::sample_entry(1, 1, std::string(bytes, 'e')));
}

}  // namespace

TEST_CASE("the writes of all waiting groups share one sync, and none waits for the disk to begin") {
  HeldLog held(100, 1u << 20);
  const std::uint64_t calls = held.groups.disk.calls();
  for (std::uint64_t group = 1; group <= 100; ++group) held.begin(group, first_entry(256));
  CHECK(held.groups.disk.calls() == calls);
  const auto answers = held.release();
  REQUIRE(answers.size() == 100);
  for (const HeldLog::Answer& answer : answers) {
    CHECK(!answer.error);
    CHECK(answer.turn == answers.front().turn);
  }
  held.groups.verify_after_crash();
}

TEST_CASE("a small write of one group does not wait for all large writes of the others") {
  HeldLog held(4, 16u << 20);
  for (std::uint64_t group = 1; group <= 3; ++group) held.begin(group, first_entry(3u << 20));
  held.begin(4, first_entry(10));
  std::vector<std::uint64_t> order;
  for (const HeldLog::Answer& answer : held.release()) order.push_back(answer.group);
  CHECK(order == std::vector<std::uint64_t>{1, 4, 2, 3});
  held.groups.verify();
}

TEST_CASE("on a full disk, a large write does not keep the vote of another group from the reserved space") {
  HeldLog held(3, 4096);
  held.groups.disk.set_full();
  held.begin(1, first_entry(10'000));
  held.begin(2, Do().hard_state(2, NodeId{3}));
  held.begin(3, first_entry(10));
  const auto answers = held.release();
  CHECK(answers.at(0).error == errc::no_space);
  CHECK(!answers.at(1).error);
  CHECK(!answers.at(2).error);
  held.groups.verify_after_crash();
}

TEST_CASE("an invalid batch fails its group and no other one in the same write") {
  HeldLog held(2, 4096);
  held.begin(1, Do().entries(5, 5, 1));
  held.begin(2, first_entry(10));
  const auto answers = held.release();
  CHECK(answers.at(0).error == errc::invalid_argument);
  CHECK(held.groups[1].error_detail() == "the entries do not continue the log");
  CHECK(held.groups.attempt(1, first_entry(10)) == errc::invalid_argument);
  CHECK(!answers.at(1).error);
  held.groups.verify_after_crash();
}

TEST_CASE("an exception of the file system fails the shared log and not the process") {
  Groups groups;
  WatchedFiles files(groups.disk);
  groups.options.files = &files;
  groups.settings.has_thread = true;
  std::atomic<bool> throws{false};
  files.before_sync = [&throws] {
    if (throws) throw std::runtime_error("no driver");
  };
  groups.open();
  groups.run(1, Do().format());
  throws = true;
  CHECK(groups.attempt(1, first_entry(10)) == errc::io_error);
  CHECK(mentions(groups[1].error_detail(), "no driver"));
  groups.close();
}

TEST_CASE("an exception of a callback on the thread of the shared log fails all groups and not the process") {
  struct Listener final : WriteListener {
    void on_written(std::error_code error) noexcept override { result.set_value(error); }
    std::promise<std::error_code> result;
  } listener;
  Groups groups;
  groups.settings.has_thread = true;
  groups.options.collect_for = []() -> Duration { throw std::bad_alloc(); };
  groups.open();
  for (const std::uint64_t group : {1u, 2u}) groups.run(group, Do().format());
  REQUIRE(groups[1].begin_write_memo("memo", listener));
  CHECK(listener.result.get_future().get() == errc::io_error);
  CHECK(groups.attempt(2, first_entry(10)) == errc::io_error);
  for (const std::uint64_t group : {1u, 2u}) CHECK(mentions(groups[group].error_detail(), "ran out of memory"));
  groups.options.collect_for = {};
  groups.open();
  groups.verify();
}

TEST_CASE("groups at rest keep no file open, with snapshots, readers and many log files") {
  Groups groups;
  WatchedFiles files(groups.disk);
  groups.options.files = &files;
  groups.open();
  const int of_log = files.open_files;
  CHECK(of_log == 3);
  std::vector<std::shared_ptr<SnapshotReader>> readers;
  for (std::uint64_t group = 1; group <= 40; ++group) {
    groups.run(group, Do().format());
    groups.run(group, Do().entries(1, 9, 1).entry(testkit::sample_entry(10, 1, std::string(8000, 'e'))));
    groups.run(group, Do().snapshot(2, 1, "at 2").start(2, 1));
  }
  groups.verify_after_crash();
  for (std::uint64_t group = 1; group <= 40; ++group) readers.push_back(groups[group].newest_snapshot().value());
  CHECK(groups.segments().size() > 5);
  CHECK(files.open_files == of_log);

  // Only a reader whose snapshot is gone needs its file.
  REQUIRE(!groups.remove(1));
  std::string bytes(4, '?');
  CHECK(readers.front()->read_at(0, bytes).value() == 4);
  CHECK(bytes == "at 2");
  CHECK(files.open_files == of_log + 1);
  readers.clear();
  groups.close();
  CHECK(files.open_files == 0);
}

TEST_CASE("the maintenance of many groups does the work of the shared log once") {
  Groups groups;
  WatchedFiles files(groups.disk);
  groups.options.files = &files;
  groups.open();
  constexpr std::uint64_t kGroups = 50;
  for (std::uint64_t group = 1; group <= kGroups; ++group) groups.run(group, Do().format());
  for (int round = 0; round < 3; ++round) {
    const int measurements = files.measurements;
    int scrubs = 0;
    for (std::uint64_t group = 1; group <= kGroups; ++group) {
      REQUIRE(!groups[group].tend());
      REQUIRE(groups[group].free_bytes());
      REQUIRE(groups[group].reclaim());
      scrubs += groups[group].scrub(1u << 20).value().bytes > 0 ? 1 : 0;
    }
    CHECK(files.measurements - measurements == 1);
    CHECK(scrubs == 1);
  }
  // The others take over when that group stops.
  groups.storages.erase(1);
  CHECK(groups[2].scrub(1u << 20).value().bytes > 0);
  groups.close();
}

TEST_CASE("a group of a shared log has one open storage, and can be removed only without it") {
  Groups groups;
  groups.log = shared_log("data", groups.options);
  CHECK(groups[1].open().error() == errc::invalid_argument);
  CHECK(groups.log->remove(GroupId{1}) == errc::invalid_argument);
  groups.open();
  CHECK(groups.log->open() == errc::invalid_argument);
  CHECK(shared_log("data", groups.options)->open() == errc::locked);
  CHECK(!groups.log->remove(GroupId{5}));
  for (const std::uint64_t group : {UINT64_MAX, std::uint64_t{0}, std::uint64_t{1}}) groups.run(group, Do().format());
  CHECK(groups.log->storage(GroupId{1})->open().error() == errc::locked);
  CHECK(groups.log->remove(GroupId{1}) == errc::locked);
  CHECK(mentions(groups.log->error_detail(), "group 1"));
  groups.verify_after_crash();

  const testkit::SnapshotData snapshot = testkit::sample_snapshot(4, 1, "unfinished");
  REQUIRE(!groups[1].receive_snapshot(snapshot.meta).value()->write("unf"));
  CHECK(groups.paths_with(".part").size() == 1);
  REQUIRE(!groups.remove(1));
  CHECK(groups.paths_with(".part").empty());
  groups.verify_after_crash();
}

// docs/internals/formats.md shows these bytes.
TEST_CASE("a change in the shared log has the documented bytes") {
  Groups groups;
  groups.open();
  groups.run(7, Do().format());
  groups.run(7, Do().entries(1, 4, 1));
  groups.run(7, Do().hard_state(2, NodeId{1}).entry(testkit::sample_entry(5, 2, "add 5")));
  const std::string group_and_data("\1\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\1\2\1\1\5\2\2\5add 5", 29);
  CHECK(mentions(*groups.disk.contents(groups.segments().back()), group_and_data));
}

TEST_CASE("the shared log collects writes as long as it is told, unless a thread waits for one") {
  constexpr std::chrono::milliseconds kTime{30};
  struct Listener final : WriteListener {
    void on_written(std::error_code error) noexcept override { result.set_value(error); }
    std::promise<std::error_code> result;
  } listener;
  std::atomic<int> questions{0};
  Groups groups;
  groups.settings.has_thread = true;
  groups.options.collect_for = [&questions, kTime] {
    ++questions;
    return kTime;
  };
  groups.open();
  groups.run(1, Do().format());
  const auto before_last_write = std::chrono::steady_clock::now();
  groups.run(1, Do().entries(1, 1, 1));
  CHECK(questions == 0);
  REQUIRE(groups[1].begin_write_memo("memo", listener));
  CHECK(!listener.result.get_future().get());
  CHECK(questions == 1);
  CHECK(std::chrono::steady_clock::now() - before_last_write >= kTime);
}

TEST_CASE("a storage keeps its shared log open") {
  Groups groups;
  groups.settings.has_thread = true;
  groups.open();
  groups.run(1, Do().format());
  groups.log.reset();
  groups.run(1, Do().entries(1, 3, 1));
  groups.open();
  groups.verify();
}

TEST_CASE("threads write, read and remove their groups while the shared log moves the records") {
  Groups groups;
  groups.settings.has_thread = GENERATE(true, false);
  groups.open();
  groups.run(0, Do().format());
  groups.run(0, Do().entries(1, 20, 1));
  Storage& idle = groups[0];
  const std::vector<Entry> expected = groups.models[0].entries();

  std::atomic<int> problems{0};
  std::atomic<int> writers{3};
  const auto write = [&](GroupId group) {
    for (int life = 0; life < 5; ++life) {
      const auto storage = groups.log->storage(group);
      if (!storage->open() || perform(*storage, Do().format())) ++problems;
      for (int i = 0; i < 20; ++i) {
        if (perform(*storage, Groups::churn()) || storage->tend() || !storage->reclaim()) ++problems;
      }
      if (perform(*storage, Do().snapshot(1, 1, "at 1").start(1, 1))) ++problems;
      storage->close();
      if (groups.log->remove(group)) ++problems;
    }
    --writers;
  };
  std::vector<std::thread> threads;
  for (const std::uint64_t group : {1u, 2u, 3u}) threads.emplace_back(write, GroupId{group});
  std::string details;
  while (writers > 0) {
    const auto entries = idle.read({1}, {20}, SIZE_MAX);
    if (!entries || *entries != expected || !idle.scrub(5000)) details += idle.error_detail() + "\n";
  }
  for (std::thread& thread : threads) thread.join();
  CHECK(problems == 0);
  INFO(details);
  CHECK(details.empty());
  CHECK(!groups.disk.contents("data/0000000000000001.wal"));
  groups.verify_after_crash();
}

}  // namespace libraft::test::shared_logs
