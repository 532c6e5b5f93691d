// Storages whose writes do not block.
#include "node_world.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

#include <functional>
#include <stdexcept>
#include <utility>

namespace libraft::test::async_writes {
namespace {

/// Lets the test end each write.
struct Device {
  /// Returns false if no write was running.
  bool finish(std::error_code error = {}) {
    if (listener == nullptr) return false;
    std::exchange(listener, nullptr)->on_written(error ? error : write());
    return true;
  }

  WriteListener* listener = nullptr;
  std::function<std::error_code()> write;
  int blocking_writes = 0;
  int calls_out_of_turn = 0;
  bool throws = false;
  bool is_closed = false;
};

class DeviceStorage final : public ForwardingStorage {
 public:
  DeviceStorage(std::unique_ptr<Storage> below, Device& device)
      : ForwardingStorage(std::move(below)), device_(device) {}

  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    if (device_.throws) throw std::runtime_error("no device");
    return begin([this, batch] { return ForwardingStorage::write(batch); }, listener);
  }
  bool begin_write_memo(std::string_view, WriteListener& listener) override {
    return begin([] { return std::error_code{}; }, listener);
  }
  std::error_code write(const WriteBatch& batch) override {
    ++device_.blocking_writes;
    return ForwardingStorage::write(batch);
  }
  std::error_code tend() override {
    take_turn();
    return {};
  }
  void close() noexcept override {
    take_turn();
    device_.is_closed = true;
    ForwardingStorage::close();
  }

 private:
  void take_turn() { device_.calls_out_of_turn += device_.listener != nullptr ? 1 : 0; }
  bool begin(std::function<std::error_code()> write, WriteListener& listener) {
    take_turn();
    device_.write = std::move(write);
    device_.listener = &listener;
    return true;
  }

  Device& device_;
};

/// A single node that leads.
struct OnDevice {
  OnDevice() {
    node.wrap_storage = [this](std::unique_ptr<Storage> below) {
      return std::make_unique<DeviceStorage>(std::move(below), device);
    };
    world.create_and_start_all();
    for (int step = 0; step < 300; ++step) {
      world.pass(10ms);
      drain();
    }
    REQUIRE(node.leads());
    device.blocking_writes = 0;
  }
  void drain() {
    do world.run();
    while (device.finish());
  }

  Device device;
  NodeWorld world{1};
  Member& node = world[1];
};

}  // namespace

TEST_CASE("a write that does not block occupies no lane, and nothing else reaches the storage until it ends") {
  OnDevice test;
  const auto done = test.node.propose("a");
  test.world.pass(1s);
  CHECK(done->calls == 0);
  CHECK(test.node.runtime->waiting(Lane::storage) == 0);
  test.drain();
  CHECK(done->is_done());
  CHECK(test.device.calls_out_of_turn == 0);
  CHECK(test.device.blocking_writes == 0);
}

TEST_CASE("a write that does not block waits for the running call of the storage") {
  OnDevice test;
  test.node.runtime->block(Lane::storage);
  test.world.pass(1s);
  const auto done = test.node.propose("a");
  test.world.run();
  CHECK(test.device.listener == nullptr);
  test.node.runtime->block(Lane::storage, false);
  test.drain();
  CHECK(done->is_done());
  CHECK(test.device.blocking_writes == 0);
}

TEST_CASE("a node closes its storage only after a write that does not block has ended") {
  OnDevice test;
  test.node.propose("a");
  test.world.run();
  const auto stopped = test.node.stop();
  test.world.pass(3s);
  CHECK_FALSE(test.device.is_closed);
  test.drain();
  CHECK(stopped->is_done());
  CHECK(test.device.calls_out_of_turn == 0);
}

TEST_CASE("a write that does not block is repeated if the disk is full, and fails the node after another error") {
  OnDevice test;
  const auto done = test.node.propose("a");
  test.world.run();
  REQUIRE(test.device.finish(errc::no_space));
  test.world.pass(600ms);
  test.drain();
  CHECK(done->is_done());
  test.world.pass(1s);  // until the node has measured its space again

  test.node.propose("b");
  test.device.throws = GENERATE(false, true);
  test.world.run();
  CHECK(test.device.finish(errc::io_error) != test.device.throws);
  test.world.run();
  REQUIRE(test.node.status().failure);
  CHECK(test.node.status().failure->error == errc::io_error);
  CHECK(test.device.blocking_writes == 0);
}

}  // namespace libraft::test::async_writes
