// Trace: writes one line for everything that happens in a run.
#pragma once

#include "simulation/watcher.hpp"

#include <cstddef>
#include <map>
#include <memory>
#include <string>

namespace libraft::testkit {

class Trace final : public Watcher {
 public:
  /// Drops the oldest lines if the text grows beyond `bytes_max`.
  explicit Trace(std::size_t bytes_max = 256u << 20) : bytes_max_(bytes_max) {}

  [[nodiscard]] const std::string& text() const { return text_; }

  void on_time(TimePoint now) override { now_ = now; }
  void on_started(NodeId id, std::uint64_t life) override;
  void on_recovered(NodeId id, const std::optional<RecoveredState>& state) override;
  void on_core_ended(NodeId id) override;
  void on_salvaged(NodeId id, const Damage& damage) override;
  void on_rebuilt(NodeId id, const Rebuilt& contents, std::error_code error) override;
  void on_stepped(NodeId id, const Core& core) override;
  void on_failed(NodeId id, const Failure& failure) override;
  void on_stopped(NodeId id) override { write(id, "stopped"); }
  void on_crashed(NodeId id) override { write(id, "CRASHED"); }
  void on_written(NodeId id, const WriteBatch& batch, std::error_code error) override;
  void on_published(NodeId id, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error) override;
  void on_applied(NodeId id, LogId at, const Bytes& command, const Bytes& reply) override;
  void on_restored(NodeId id, const SnapshotMeta& meta) override;
  void on_sent(const Message& message) override;
  void on_delivered(const Message& message) override;
  void on_invoked(const Operation& operation) override;
  void on_given_up(const Operation& operation) override;
  void on_ended(const Operation& operation, const Outcome& outcome) override;
  void on_fault(const FaultNote& note) override;
  /// The lines of that watcher go into this text, and begin with the group.
  [[nodiscard]] Watcher* of_group(GroupId group) override;
  /// Adds a line.
  void note(std::string_view line) { write({}, line); }

 private:
  void write(NodeId id, std::string_view line);

  std::size_t bytes_max_;
  TimePoint now_{};
  std::string text_;
  Trace* first_ = nullptr;  // takes the lines of a further group
  GroupId group_;
  std::map<GroupId, std::unique_ptr<Trace>> guests_;
  std::map<NodeId, CoreStatus> before_;  // at the previous on_stepped()
  std::map<NodeId, LogId> members_at_;   // the configuration at the previous on_stepped()
};

/// Describes a message, such as "AppendEntries term 3 after 7@2: 2 entries, commit 6". 7@2 is the entry with index 7
/// and term 2.
[[nodiscard]] std::string to_string(const MessageBody& body);
/// Describes a configuration, such as "members 12@3: voters 1 3 4, outgoing 1 2 3, learners 5, goal 1 3 4 + 5".
[[nodiscard]] std::string to_string(const ConfigurationAt& members);
/// Replaces bytes that are not printable, and shortens long texts.
[[nodiscard]] std::string printable(std::string_view bytes, std::size_t bytes_max = 40);

}  // namespace libraft::testkit
