// Model: knows the right replies of the state machine. There are two kinds:
//
//   ReplayModel     works with any state machine: a second instance applies the committed commands in order
//   KeyValueModel   keeps all versions of each key, so it can answer a query for any index
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/types.hpp>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

/// Something that a state machine was asked to apply.
struct Execution {
  LogId id;
  std::uint32_t version = 0;          ///< of the state machine
  std::optional<Bytes> command = {};  ///< nullopt: a batch ended here, with an entry that is not executed
  std::optional<WallTime> time = {};
};
using Executions = std::map<LogIndex, Execution>;

[[nodiscard]] std::vector<Execution> executions_of(const ApplyBatch& batch);
/// Applies it as a batch of its own, and returns the reply.
Bytes execute(StateMachine& machine, const Execution& execution);

struct Model {
  virtual ~Model() = default;

  /// Applies the next committed command and returns the right reply. Calls come in the order of the log.
  [[nodiscard]] virtual Bytes apply(LogId id, const Bytes& command) = 0;
  /// The following commands are applied in this state machine version, which entry `since` has introduced.
  virtual void use_version([[maybe_unused]] std::uint32_t version, [[maybe_unused]] LogId since) {}
  /// The following commands have this time.
  virtual void use_time(WallTime /*time*/) {}
  /// Returns the right answer to a query in the state after entry `index`. An index beyond the last command means the
  /// newest state.
  [[nodiscard]] virtual Result<Bytes> query(LogIndex index, std::string_view request) = 0;
  /// Returns true if the model has left this state, so that a query replays all commands up to it.
  [[nodiscard]] virtual bool has_passed(LogIndex /*index*/) const { return false; }
};

class ReplayModel final : public Model {
 public:
  /// `make` gets an empty disk without faults.
  using Make = std::function<std::unique_ptr<StateMachine>(FileSystem& files)>;
  explicit ReplayModel(Make make) : make_(std::move(make)) {}

  [[nodiscard]] Bytes apply(LogId id, const Bytes& command) override { return add({id, version_, command, time_}); }
  [[nodiscard]] Result<Bytes> query(LogIndex index, std::string_view request) override;
  [[nodiscard]] bool has_passed(LogIndex index) const override {
    return applied_ != 0 && index < log_[applied_ - 1].id.index;
  }
  void use_version(std::uint32_t version, LogId since) override { add({since, version_ = version}); }
  void use_time(WallTime time) override { time_ = time; }

 private:
  Bytes add(Execution execution);

  const Make make_;
  std::optional<FaultFileSystem> files_{std::in_place};
  std::unique_ptr<StateMachine> machine_ = make_(files_.value());
  std::vector<Execution> log_;
  std::size_t applied_ = 0;  // of `log_`
  WallTime time_;
  std::uint32_t version_ = 0;
};

class KeyValueModel final : public Model {
 public:
  explicit KeyValueModel(KeyValueLanguage language) : language_(std::move(language)) {}

  [[nodiscard]] Bytes apply(LogId id, const Bytes& command) override;
  [[nodiscard]] Result<Bytes> query(LogIndex index, std::string_view request) override;

 private:
  struct Version {
    LogIndex index;
    std::optional<std::string> value;
  };
  [[nodiscard]] const std::string* value_at(const std::string& key, LogIndex index) const;

  KeyValueLanguage language_;
  std::map<std::string, std::vector<Version>, std::less<>> versions_;
};

[[nodiscard]] std::unique_ptr<Model> make_model(const Service& service);

}  // namespace libraft::testkit
