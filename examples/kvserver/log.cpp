#include "log.hpp"

#include "config.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <spdlog/async_logger.h>
#include <spdlog/details/thread_pool.h>
#include <spdlog/sinks/stdout_sinks.h>

#include <string_view>
#include <utility>
#include <variant>

namespace kvserver {
namespace {

using libraft::LogLevel;

constexpr std::size_t kLinesWaitingMax = 8192;

spdlog::level::level_enum level_of(LogLevel level) {
  switch (level) {
    case LogLevel::debug:
      return spdlog::level::debug;
    case LogLevel::info:
      return spdlog::level::info;
    case LogLevel::warning:
      return spdlog::level::warn;
    case LogLevel::error:
      break;
  }
  return spdlog::level::err;
}

// Error messages and names may contain line breaks, but an event is one line.
std::string in_one_line(std::string_view text) {
  std::string line(text);
  for (char& c : line) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) c = ' ';
  }
  return line;
}

class StderrLogger final : public libraft::Logger {
 public:
  StderrLogger(const std::string& node_id, LogLevel level)
      : pool_(std::make_shared<spdlog::details::thread_pool>(kLinesWaitingMax, 1)),
        logger_(std::make_shared<spdlog::async_logger>(node_id, std::make_shared<spdlog::sinks::stderr_sink_mt>(),
                                                       pool_, spdlog::async_overflow_policy::overrun_oldest)) {
    logger_->set_level(level_of(level));
    logger_->set_pattern("%Y-%m-%dT%H:%M:%S.%e%z %l %n %v");
  }

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override { return logger_->should_log(level_of(level)); }

  void log(LogLevel level, std::string_view line) noexcept override {
    try {
      logger_->log(level_of(level), "{}", in_one_line(line));
    } catch (...) {  // a log line that cannot be written must not stop the node
    }
  }

 private:
  // Owns the thread, which writes all waiting lines before it ends. The logger holds only a weak pointer to it.
  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<spdlog::async_logger> logger_;
};

class LibraryLogger final : public libraft::Logger {
 public:
  LibraryLogger(std::shared_ptr<libraft::Logger> logger, std::shared_ptr<libraft::readable::NodeNames> names)
      : logger_(std::move(logger)), names_(std::move(names)) {}

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override { return logger_->is_enabled(shown_at(level)); }
  void log(LogLevel level, std::string_view line) noexcept override {
    try {
      logger_->log(shown_at(level), with_node_names(with_variable_names(line)));
    } catch (...) {  // see StderrLogger::log
    }
  }

 private:
  static LogLevel shown_at(LogLevel level) { return level == LogLevel::info ? LogLevel::debug : level; }

  /// The library calls a node by its id. That is a hash here, so it matches no other number.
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

  std::shared_ptr<libraft::Logger> logger_;
  std::shared_ptr<libraft::readable::NodeNames> names_;
};

class EventLog final : public libraft::Observer {
 public:
  EventLog(std::shared_ptr<libraft::Logger> logger, std::shared_ptr<libraft::readable::NodeNames> names)
      : logger_(std::move(logger)), names_(std::move(names)) {}

  void on_event(const libraft::NodeEvent& event) noexcept override {
    try {
      std::visit([this](const auto& what) { log(what); }, event);
    } catch (...) {  // see StderrLogger::log
    }
  }

 private:
  void info(const std::string& line) { logger_->log(LogLevel::info, line); }

  // The server logs start and stop, and the library logs the reason of a failure.
  void log(const libraft::StateChanged& change) {
    if (change.state == libraft::NodeState::running) info("the node is running");
  }
  void log(const libraft::RoleChanged& change) {
    info(fmt::format("became {} in term {}", to_string(change.role), change.term.value));
  }
  void log(const libraft::LeaderChanged& change) {
    info(change.leader
             ? fmt::format("the leader is {} in term {}", names_->display_name(change.leader), change.term.value)
             : fmt::format("no leader is known in term {}", change.term.value));
  }
  void log(const libraft::MembersChanged& change) {
    const libraft::Configuration& members = change.configuration.value;
    const auto list = [this](const std::vector<libraft::Peer>& peers) {
      std::vector<std::string> shown;
      for (const libraft::Peer& peer : peers) {
        // Addresses for tcp begin with the name of the node.
        const std::size_t end = peer.address.rfind('@');
        if (end != std::string::npos) names_->add(peer.id, peer.address.substr(0, end));
        shown.push_back(names_->display_name(peer.id));
      }
      return fmt::format("{}", fmt::join(shown, ", "));
    };
    std::string line = "voters: " + list(members.voters);
    if (!members.outgoing_voters.empty()) line += "; leaving: " + list(members.outgoing_voters);
    if (!members.learners.empty()) line += "; learners: " + list(members.learners);
    info(line);
  }
  void log(const libraft::LogTruncated& change) {
    info(fmt::format("removed uncommitted log entries from {} on, because the leader has others", change.from.value));
  }
  void log(const libraft::SnapshotTaken& change) {
    logger_->log(LogLevel::debug, fmt::format("took a snapshot of entry {}", change.last.index.value));
  }
  void log(const libraft::SnapshotInstalled& change) {
    info(fmt::format("installed the leader's snapshot of entry {}", change.last.index.value));
  }

  std::shared_ptr<libraft::Logger> logger_;
  std::shared_ptr<libraft::readable::NodeNames> names_;
};

}  // namespace

std::shared_ptr<libraft::Logger> make_stderr_logger(const std::string& node_id, LogLevel level) {
  return std::make_shared<StderrLogger>(node_id, level);
}

std::shared_ptr<libraft::Logger> make_library_logger(std::shared_ptr<libraft::Logger> logger,
                                                     std::shared_ptr<libraft::readable::NodeNames> names) {
  return std::make_shared<LibraryLogger>(std::move(logger), std::move(names));
}

std::shared_ptr<libraft::Observer> make_event_log(std::shared_ptr<libraft::Logger> logger,
                                                  std::shared_ptr<libraft::readable::NodeNames> names) {
  return std::make_shared<EventLog>(std::move(logger), std::move(names));
}

}  // namespace kvserver
