// The conformance suite notices storages that break the rules of Storage::begin_write.
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/storage_conformance.hpp>

#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

namespace libraft::test::begun_writes {
namespace {

enum class Habit { correct, answers_inside_the_call, answers_twice, writes_nothing, writes_and_declines };

class BeginningStorage final : public ForwardingStorage {
 public:
  BeginningStorage(std::unique_ptr<Storage> below, Habit habit) : ForwardingStorage(std::move(below)), habit_(habit) {}
  ~BeginningStorage() override { join(); }

  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    const std::error_code error = habit_ == Habit::writes_nothing ? std::error_code{} : write(batch);
    if (habit_ == Habit::writes_and_declines) return false;
    if (habit_ == Habit::answers_inside_the_call) {
      listener.on_written(error);
      return true;
    }
    join();
    thread_ = std::thread([this, &listener, error] {
      listener.on_written(error);
      if (habit_ == Habit::answers_twice) listener.on_written(error);
    });
    return true;
  }

 private:
  void join() {
    if (thread_.joinable()) thread_.join();
  }

  const Habit habit_;
  std::thread thread_;
};

std::string failures_with(Habit habit) {
  const auto medium = [habit] {
    testkit::StorageMedium made;
    made.make = [habit, disk = std::make_shared<MemoryDisk>()] {
      return std::make_unique<BeginningStorage>(memory_storage(disk), habit);
    };
    return made;
  };
  std::string details;
  testkit::run_storage_conformance(medium,
                                   [&details](const testkit::ConformanceCheck& check) { details += check.detail; });
  return details;
}

}  // namespace

TEST_CASE("a storage that breaks a rule of begin_write is flagged") {
  CHECK(failures_with(Habit::correct).empty());
  CHECK_THAT(failures_with(Habit::answers_inside_the_call), contains_text("inside the call"));
  CHECK_THAT(failures_with(Habit::answers_twice), contains_text("was called 2 times"));
  CHECK_THAT(failures_with(Habit::writes_nothing), contains_text("after beginning an append"));
  CHECK_THAT(failures_with(Habit::writes_and_declines), contains_text("was declined"));
}

}  // namespace libraft::test::begun_writes
