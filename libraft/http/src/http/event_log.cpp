#include <libraft/http/event_log.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>
#include <variant>
#include <vector>

namespace libraft::http {
namespace {

class NamedLogger final : public Logger {
 public:
  NamedLogger(std::shared_ptr<Logger> logger, std::shared_ptr<NodeNames> names, Rewording reword)
      : logger_(std::move(logger)), names_(std::move(names)), reword_(std::move(reword)) {}

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override { return logger_->is_enabled(shown_at(level)); }
  void log(LogLevel level, std::string_view line) noexcept override {
    try {
      logger_->log(shown_at(level), with_node_names(reword_ ? reword_(line) : std::string(line)));
    } catch (...) {  // NOLINT(bugprone-empty-catch): a line that cannot be written must not stop the node
    }
  }

 private:
  static LogLevel shown_at(LogLevel level) { return level == LogLevel::info ? LogLevel::debug : level; }

  /// A node calls other nodes by their ids. An id is the hash of a name, so it matches no other number.
  [[nodiscard]] std::string with_node_names(std::string line) const {
    for (const auto& [id, card] : names_->cards()) {
      const std::string number = std::to_string(id.value);
      const std::string name = names_->display_name(id);
      for (std::size_t at = line.find(number); at != std::string::npos; at = line.find(number, at + name.size())) {
        line.replace(at, number.size(), name);
      }
    }
    return line;
  }

  std::shared_ptr<Logger> logger_;
  std::shared_ptr<NodeNames> names_;
  Rewording reword_;
};

class EventLog final : public Observer {
 public:
  EventLog(std::shared_ptr<Logger> logger, std::shared_ptr<NodeNames> names)
      : logger_(std::move(logger)), names_(std::move(names)) {}

  void on_event(const NodeEvent& event) noexcept override {
    try {
      std::visit([this](const auto& what) { log(what); }, event);
    } catch (...) {  // NOLINT(bugprone-empty-catch): a line that cannot be written must not stop the node
    }
  }

 private:
  void info(const std::string& line) { logger_->log(LogLevel::info, line); }

  // The service logs start and stop, and the node logs the reason of a failure.
  void log(const StateChanged& change) {
    if (change.state == NodeState::running) info("the node is running");
  }
  void log(const RoleChanged& change) {
    info(fmt::format("became {} in term {}", to_string(change.role), change.term.value));
  }
  void log(const LeaderChanged& change) {
    info(change.leader
             ? fmt::format("the leader is {} in term {}", names_->display_name(change.leader), change.term.value)
             : fmt::format("no leader is known in term {}", change.term.value));
  }
  void log(const MembersChanged& change) {
    const Configuration& members = change.configuration.value;
    const auto list = [this](const std::vector<Peer>& peers) {
      std::vector<std::string> shown;
      for (const Peer& peer : peers) {
        // Addresses for tcp begin with the name of the node.
        const std::size_t end = peer.address.rfind('@');
        if (end != std::string::npos) names_->add(peer.id, peer.address.substr(0, end));
        shown.push_back(names_->display_name(peer.id));
      }
      return fmt::format("{}", fmt::join(shown, ", "));
    };
    std::string line = "voters: " + list(members.voters);
    std::vector<Peer> leaving = members.outgoing_voters;
    for (const Peer& voter : members.voters) {
      std::erase_if(leaving, [&voter](const Peer& old) { return old.id == voter.id; });
    }
    if (!leaving.empty()) line += "; leaving: " + list(leaving);
    if (!members.learners.empty()) line += "; learners: " + list(members.learners);
    info(line);
  }
  void log(const LogTruncated& change) {
    info(fmt::format("replaced the log entries from {} on by entries or a snapshot of the leader", change.from.value));
  }
  void log(const SnapshotTaken& change) {
    logger_->log(LogLevel::debug, fmt::format("took a snapshot of entry {}", change.last.index.value));
  }
  void log(const SnapshotInstalled& change) {
    info(fmt::format("installed the leader's snapshot of entry {}", change.last.index.value));
  }

  std::shared_ptr<Logger> logger_;
  std::shared_ptr<NodeNames> names_;
};

}  // namespace

std::shared_ptr<Observer> event_log(std::shared_ptr<Logger> logger, std::shared_ptr<NodeNames> names) {
  return std::make_shared<EventLog>(std::move(logger), std::move(names));
}

std::shared_ptr<Logger> named_logger(std::shared_ptr<Logger> logger, std::shared_ptr<NodeNames> names,
                                     Rewording reword) {
  return std::make_shared<NamedLogger>(std::move(logger), std::move(names), std::move(reword));
}

}  // namespace libraft::http
