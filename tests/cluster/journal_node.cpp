// A member of a cluster of three whose state is the list of its commands, each with its index and its time. So the
// state shows every difference in the replay of a log. It answers each line of its input with one line.
//
// tests/data/record.py also compiles it with the release that it records, which may lack some of the headers.
//
// Usage: journal_node ID FOLDER [hold] [durable] [feed] [stamps]
#include <libraft/libraft.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/transport/tcp_transport.hpp>
#if __has_include(<libraft/durable_state.hpp>)
#include <libraft/durable_state.hpp>
#endif

#include <fmt/format.h>
#include <asio/use_future.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace {

constexpr std::chrono::seconds kTimeout(30);
constexpr std::size_t kStateBytesMax = 1u << 20u;

std::string bytes_of(const std::string& hex) {
  std::string bytes;
  for (std::size_t at = 0; at < hex.size(); at += 2) {
    bytes += static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16));
  }
  return bytes;
}

std::string line_of(libraft::LogIndex index, std::int64_t time, std::string_view command) {
  std::string line = fmt::format("{}:{}:", index.value, time);
  for (const char byte : command) line += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  return line + ',';
}

std::int64_t time_of([[maybe_unused]] const auto& command) {
  if constexpr (requires { command.optional_time(); }) {
    return command.optional_time() ? command.time().time_since_epoch().count() : 0;
  } else if constexpr (requires { command.time(); }) {
    return command.time().time_since_epoch().count();
  }
  if constexpr (requires { command.time->time_since_epoch(); })
    return command.time ? command.time->time_since_epoch().count() : 0;
  if constexpr (requires { command.time.time_since_epoch(); }) return command.time.time_since_epoch().count();
  return 0;
}

class Journal : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) {
      lines_ += line_of(command.id().index, time_of(command), command.command());
      command.reply(std::to_string(lines_.size()));
    }
  }
  libraft::Result<libraft::Bytes> query(std::string_view /*request*/) override { return libraft::Bytes(lines_); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(lines_));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto state = libraft::read_all(snapshot, kStateBytesMax);
    if (state) lines_ = state->view();
    return state.error();
  }

 protected:
  [[nodiscard]] std::string& lines() { return lines_; }

 private:
  std::string lines_;
};

#if __has_include(<libraft/durable_state.hpp>)
/// Keeps the journal in a file, which survives the end of the process. No test of it cuts the power.
class DurableJournal final : public Journal, public libraft::DurableState {
 public:
  explicit DurableJournal(std::string folder) : folder_(std::move(folder)) {
    std::filesystem::create_directories(folder_);
    std::ifstream(folder_ + "/journal") >> index_.value >> lines();
  }
  void apply(libraft::ApplyBatch& batch) override {
    Journal::apply(batch);
    store(batch.last().index);
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    if (const auto error = Journal::restore(snapshot)) return error;
    store(snapshot.meta().last.index);
    return {};
  }
  [[nodiscard]] std::optional<libraft::LogIndex> durable_index() const override { return index_; }
  libraft::DurableState* durable_state() override { return this; }
  libraft::TransferFolder transfer_folder() override { return {libraft::posix_file_system(), folder_ + "/transfers"}; }
  std::error_code sync() override { return {}; }

 private:
  void store(libraft::LogIndex index) {
    std::ofstream(folder_ + "/journal.tmp") << index.value << ' ' << lines();
    std::filesystem::rename(folder_ + "/journal.tmp", folder_ + "/journal");
    index_ = index;
  }

  std::string folder_;
  libraft::LogIndex index_;
};
#endif

std::string address_of(std::uint64_t id) {
  return fmt::format("127.0.0.1:{}", 7040 + id);
}

std::unique_ptr<libraft::RaftNode> start(std::uint64_t id, const std::string& folder,
                                         [[maybe_unused]] const std::set<std::string>& traits) {
  libraft::NodeOptions options;
  options.id = {id};
  options.bootstrap.emplace().voters = {{{1}, address_of(1)}, {{2}, address_of(2)}, {{3}, address_of(3)}};
  options.core.election_timeout = std::chrono::milliseconds(300);
  options.core.heartbeat_interval = std::chrono::milliseconds(50);
  options.core.trailing_entries = 0;
  libraft::Components components;
  components.storage = libraft::wal_storage(folder + "/log", {.segment_bytes = 64u << 10u});
  components.transport = libraft::tcp_transport({.listen = address_of(id)});
  components.state_machine = std::make_unique<Journal>();
#if __has_include(<libraft/versions.hpp>)
  options.hold_versions = traits.contains("hold");
#endif
#if __has_include(<libraft/durable_state.hpp>)
  if (traits.contains("durable")) components.state_machine = std::make_unique<DurableJournal>(folder + "/state");
#endif
#if __has_include(<libraft/feed.hpp>)
  if (traits.contains("feed")) options.core.held_bytes_max = kStateBytesMax;
#endif
#if __has_include(<libraft/ordered_client.hpp>)
  options.stamps_commands = traits.contains("stamps");
#endif
  auto node = libraft::RaftNode::create(options, std::move(components)).value();
  if (const auto error = node->start()) {
    throw std::system_error(error, node->status().failure.value_or(libraft::Failure{}).reason);
  }
  return node;
}

std::string text_of(const libraft::Status& status) {
  if (status.failure) throw std::runtime_error(status.failure->reason);
  std::uint32_t version = 2;
#if __has_include(<libraft/versions.hpp>)
  version = status.versions.cluster;
#endif
  return fmt::format(
      R"({{"leads": {}, "lastApplied": {}, "logBaseIndex": {}, "lastLogIndex": {}, "snapshotIndex": {}, )"
      R"("clusterVersion": {}}})",
      status.role == libraft::Role::leader, status.applied.value, status.log_start.index.value,
      status.log_last.index.value, status.snapshot.index.value, version);
}

std::string text_of(const libraft::Applied& applied) {
  return fmt::format("{}:{}", applied.index.value, applied.reply.view());
}

std::string answer(libraft::RaftNode& node, std::istringstream words) {
  std::string verb;
  std::string argument;
  words >> verb >> argument;
  if (verb == "status") return text_of(node.status());
  if (verb == "snapshot") return std::to_string(node.snapshot(kTimeout).value().index.value);
  if (verb == "propose") return text_of(node.propose(libraft::Bytes(bytes_of(argument))).value());
  if (verb == "begin") {
    node.async_propose(libraft::Bytes(bytes_of(argument)), [](std::error_code, const libraft::Applied&) {});
    return {};
  }
  if (verb == "transfer") return node.transfer_leadership(libraft::NodeId{std::stoull(argument)}, kTimeout).message();
  if (verb == "journal") {
    libraft::ReadOptions local;
    local.consistency = libraft::Consistency::local;
    return std::string(node.query("", local).value().reply.view());
  }
#if __has_include(<libraft/start_node.hpp>)
  if (verb == "submit") {
    libraft::SubmitOptions options;
    words >> options.client >> options.sequence;
    return text_of(node.submit(libraft::Bytes(bytes_of(argument)), options).value());
  }
#endif
#if __has_include(<libraft/feed.hpp>)
  if (verb == "feed") {
    std::string lines;
    for (libraft::LogIndex from{1}; from <= node.status().applied;) {
      const libraft::CommandBatch batch = node.read_commands(from).value();
      for (const auto& each : batch.commands) lines += line_of(each.id.index, time_of(each), each.command.view());
      from = batch.next;
    }
    return lines;
  }
#endif
#if __has_include(<libraft/ordered_client.hpp>)
  if (verb == "order") {
    const libraft::OrderedClient client = node.ordered_client();
    return text_of(client.async_submit(libraft::Bytes(bytes_of(argument)), asio::use_future).get());
  }
#endif
  throw std::runtime_error("unknown request");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc < 3) throw std::runtime_error("Usage: journal_node ID FOLDER [hold] [durable] [feed] [stamps]");
  const auto node = start(std::stoull(argv[1]), argv[2], {argv + 3, argv + argc});
  for (std::string line; std::getline(std::cin, line);) {
    try {
      const std::string text = answer(*node, std::istringstream(line));
      std::cout << "ok " << text << '\n' << std::flush;
    } catch (const std::exception& error) {
      std::cout << "error " << error.what() << '\n' << std::flush;
    }
  }
} catch (const std::exception& error) {
  std::cout << "error " << error.what() << '\n';
  return 1;
}
