// Model: knows the right replies of the state machine. There are two kinds:
//
//   ReplayModel     works with any state machine: a second instance applies the committed commands in order
//   KeyValueModel   keeps all versions of each key, so it can answer a query for any index
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/state_machine.hpp>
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

struct Model {
  virtual ~Model() = default;

  /// Applies the next committed command and returns the right reply. Calls come in the order of the log.
  [[nodiscard]] virtual Bytes apply(LogId id, const Bytes& command) = 0;
  /// The following commands are applied in this state machine version, which entry `since` has introduced.
  virtual void use_version([[maybe_unused]] std::uint32_t version, [[maybe_unused]] LogId since) {}
  /// The following commands have this time.
  virtual void use_time(WallTime /*time*/) {}
  /// Returns the right answer to a query in the state after entry `index`. nullopt: the model no longer has this state.
  /// An index beyond the last command means the newest state.
  [[nodiscard]] virtual std::optional<Result<Bytes>> query(LogIndex index, std::string_view request) = 0;
};

/// Has only the newest state, so it cannot answer queries for older ones.
class ReplayModel final : public Model {
 public:
  explicit ReplayModel(std::unique_ptr<StateMachine> machine) : machine_(std::move(machine)) {}

  [[nodiscard]] Bytes apply(LogId id, const Bytes& command) override;
  [[nodiscard]] std::optional<Result<Bytes>> query(LogIndex index, std::string_view request) override;
  void use_version(std::uint32_t version, LogId since) override;
  void use_time(WallTime time) override { time_ = time; }

 private:
  std::unique_ptr<StateMachine> machine_;
  LogIndex applied_;
  WallTime time_;
  std::uint32_t version_ = 0;
};

class KeyValueModel final : public Model {
 public:
  explicit KeyValueModel(KeyValueLanguage language) : language_(std::move(language)) {}

  [[nodiscard]] Bytes apply(LogId id, const Bytes& command) override;
  [[nodiscard]] std::optional<Result<Bytes>> query(LogIndex index, std::string_view request) override;

 private:
  struct Version {
    LogIndex index;
    std::optional<std::string> value;
  };
  [[nodiscard]] const std::string* value_at(const std::string& key, LogIndex index) const;

  KeyValueLanguage language_;
  std::map<std::string, std::vector<Version>, std::less<>> versions_;
};

}  // namespace libraft::testkit
