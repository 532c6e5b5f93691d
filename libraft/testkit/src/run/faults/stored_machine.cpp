#include "run/faults/strikes.hpp"

#include "base/little_endian.hpp"
#include "checks/space_check.hpp"
#include "run/cluster.hpp"

#include <libraft/durable_state.hpp>

#include <limits>
#include <memory>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::testkit {
namespace {

constexpr std::size_t kAnySize = std::numeric_limits<std::size_t>::max();

struct Storing {
  enum class Kind : std::uint8_t { copied, streamed, files };  ///< the last two have a DurableState
  Kind kind = Kind::copied;
  std::uint64_t every_batches = 1;
};

class TextReader final : public SnapshotReader {
 public:
  TextReader(SnapshotMeta meta, std::string_view text) : meta_(std::move(meta)), text_(text) {
    meta_.size = text.size();
  }
  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return offset < text_.size() ? text_.copy(into.data(), into.size(), offset) : std::size_t{0};
  }

 private:
  SnapshotMeta meta_;
  std::string_view text_;
};

/// One file has the index and the term of the last applied entry, and then a snapshot. Each error reaches the node.
class StoredMachine final : public StateMachine, private DurableState {
 public:
  StoredMachine(std::unique_ptr<StateMachine> machine, FileSystem& files, Storing storing)
      : machine_(std::move(machine)), files_(files), storing_(storing) {
    demand(files_.create_directories("/state"));
    if (!files_.exists("/state/state").value()) return;
    const std::string file = read_file(files_, "/state/state", kAnySize).value();
    SnapshotMeta meta;
    meta.last = {{base::get_number(file, 0)}, {base::get_number(file, kNumberBytes)}};
    TextReader reader(meta, std::string_view(file).substr(2 * kNumberBytes));
    demand(machine_->restore(reader));
    applied_ = stored_ = meta.last;
  }

  [[nodiscard]] StateMachine& in_memory() { return *machine_; }

  void apply(ApplyBatch& batch) override {
    whole().apply(batch);
    applied_ = batch.last();
    if (++batches_ % storing_.every_batches == 0) demand(store());
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    if (const auto error = machine_->restore(snapshot)) return error;
    applied_ = snapshot.meta().last;
    is_half_restored_ = false;
    const std::error_code error = is_copied() || applied_.index < stored_.index ? store() : std::error_code{};
    is_half_restored_ = error == errc::no_space;
    return error;
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return whole().begin_snapshot(); }
  Result<Bytes> query(std::string_view request) override { return whole().query(request); }
  std::optional<std::uint64_t> replica_digest() override { return whole().replica_digest(); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override {
    return is_copied() ? stored_.index : applied_.index;
  }
  DurableState* durable_state() override { return is_copied() ? nullptr : this; }

 private:
  static constexpr std::size_t kNumberBytes = 8;

  TransferFolder transfer_folder() override { return {{std::shared_ptr<void>(), &files_}, "/transfers"}; }
  std::error_code sync() override { return store(); }
  std::error_code capture_files(const std::string& folder) override {
    if (storing_.kind != Storing::Kind::files) return DurableState::capture_files(folder);
    const auto state = state_of(*machine_);
    if (!state) return state.error();
    const auto file = files_.open(folder + "/state", OpenMode::create);
    return file ? (*file)->write_at(0, *state) : file.error();
  }
  std::error_code restore_files(const std::string& folder, const SnapshotMeta& snapshot) override {
    const auto state = read_file(files_, folder + "/state", kAnySize);
    if (!state) return state.error();
    TextReader reader(snapshot, *state);
    return restore(reader);
  }

  [[nodiscard]] bool is_copied() const { return storing_.kind == Storing::Kind::copied; }
  [[nodiscard]] StateMachine& whole() const {
    if (is_half_restored_) throw std::logic_error(kHalfRestored);
    return *machine_;
  }
  static void demand(std::error_code error) {
    if (error) throw std::system_error(error);
  }
  std::error_code store() {
    const auto state = state_of(*machine_);
    if (!state) return state.error();
    std::string file(2 * kNumberBytes, '\0');
    base::put_number(file.data(), applied_.index.value);
    base::put_number(file.data() + kNumberBytes, applied_.term.value);
    const std::error_code error = replace_file(files_, "/state", "state", file + *state);
    if (!error) stored_ = applied_;
    return error;
  }

  const std::unique_ptr<StateMachine> machine_;
  FileSystem& files_;
  const Storing storing_;
  LogId applied_;
  LogId stored_;
  std::uint64_t batches_ = 0;
  bool is_half_restored_ = false;
};

}  // namespace

Service with_stored_state(Service service, std::uint64_t seed) {
  if (!service.machine) return service;
  Random random = stream(seed, Purpose::storing);
  Storing storing;
  storing.kind = static_cast<Storing::Kind>(random.below(3));
  // Mostly, a DurableState meets the faults in sync() instead.
  storing.every_batches = random.log_between(4, storing.kind == Storing::Kind::copied ? 64 : 4096);
  if (!service.model) service.model = service.machine;
  service.durable_machine = [make = std::exchange(service.machine, nullptr), storing](FileSystem& files) {
    return std::make_unique<StoredMachine>(make(), files, storing);
  };
  if (!service.describe_state) return service;
  service.describe_state = [describe = std::move(service.describe_state)](StateMachine& machine) {
    return describe(static_cast<StoredMachine&>(machine).in_memory());
  };
  return service;
}

}  // namespace libraft::testkit
