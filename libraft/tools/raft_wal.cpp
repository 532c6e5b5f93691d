// raft_wal: prints or verifies the log of a wal_storage(), or the groups of a shared_log().
#include "base/printable.hpp"
#include "command_line.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/shared_log.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cctype>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

namespace {

using libraft::WalRecord;
using libraft::tools::escaped;

enum ExitCode { kIntact = 0, kDamaged = 1, kUsage = 2 };

constexpr std::size_t kShownBytesMax = 60;

/// Returns the beginning of `data` with other than printable ASCII characters as \xNN.
std::string shown(std::string_view data) {
  std::string text;
  for (const char byte : data.substr(0, kShownBytesMax)) {
    const auto code = static_cast<unsigned char>(byte);
    text += std::isprint(code) != 0 && byte != '\\' ? std::string(1, byte) : fmt::format("\\x{:02x}", code);
  }
  return data.size() > kShownBytesMax ? text + "..." : text;
}

std::string vote_text(std::string_view data) {
  std::uint64_t node = 0;
  for (std::size_t i = 0; i < data.size(); ++i) {
    node |= std::uint64_t{static_cast<unsigned char>(data[i])} << (8 * i);
  }
  return data.empty() ? "no vote" : fmt::format("vote for node {}", node);
}

std::string members_text(std::string_view data) {
  const auto members = libraft::decode_configuration(libraft::Bytes(data));
  if (!members) return members.error().message();
  std::vector<std::string> groups;
  const auto add = [&groups](std::string_view name, const std::vector<libraft::Peer>& peers) {
    std::vector<std::uint64_t> ids;
    for (const libraft::Peer& peer : peers) ids.push_back(peer.id.value);
    if (!ids.empty()) groups.push_back(fmt::format("{} {}", name, fmt::join(ids, ", ")));
  };
  add("voters", members->voters);
  add("outgoing voters", members->outgoing_voters);
  add("learners", members->learners);
  if (members->goal) {
    add("future voters", members->goal->voters);
    add("future learners", members->goal->learners);
  }
  return fmt::format("{}", fmt::join(groups, "; "));
}

std::string description_of(const WalRecord& record) {
  const std::uint64_t index = record.id.index.value;
  const std::uint64_t term = record.id.term.value;
  switch (record.kind) {
    case WalRecord::Kind::noop:
      return fmt::format("entry {}, term {}: no-op", index, term);
    case WalRecord::Kind::command:
      return fmt::format("entry {}, term {}: command of {}: {}", index, term,
                         libraft::base::counted(record.data.size(), "byte"), shown(record.data));
    case WalRecord::Kind::configuration:
      return fmt::format("entry {}, term {}: members: {}", index, term, members_text(record.data));
    case WalRecord::Kind::segment:
      return fmt::format("beginning of file {}", index);
    case WalRecord::Kind::hard_state:
      return fmt::format("term {}, {}", term, vote_text(record.data));
    case WalRecord::Kind::truncation:
      return fmt::format("entry {} and all later ones are removed", index);
    case WalRecord::Kind::start:
      return fmt::format("entry {}, term {}, and all earlier ones are removed", index, term);
  }
  return "unknown";
}

std::string description_of(const libraft::RecoveredState& state) {
  const auto& [term, vote] = state.hard_state;
  const std::uint64_t start = state.start.index.value;
  const std::uint64_t last = state.last.index.value;
  return fmt::format(
      "term {}, {}, {}, {}{}", term.value, vote ? fmt::format("vote for node {}", vote->value) : "no vote",
      last > start ? fmt::format("entries {} to {}", start + 1, last) : "no entries",
      state.snapshot ? fmt::format("snapshot of entry {}", state.snapshot->last.index.value) : "no snapshot",
      state.loss == libraft::LogLoss{} ? "" : ", later entries may be lost");
}

int run_on_shared_log(bool prints, libraft::FileSystem& files, const std::string& folder) {
  std::string reason;
  const auto log = libraft::inspect_shared_log(files, folder, reason);
  if (!log) {
    fmt::print("{}\n", escaped(reason));
    return kDamaged;
  }
  bool is_damaged = log->is_damaged;
  for (const libraft::InspectedGroup& group : log->groups) {
    if (prints) fmt::print("group {}: {}\n", group.id.value, description_of(group.state));
    if (!group.damage.empty()) fmt::print("group {}: {}\n", group.id.value, escaped(group.damage));
    is_damaged = is_damaged || !group.damage.empty();
  }
  if (!log->remarks.empty()) fmt::print("{}\n", escaped(log->remarks));
  if (is_damaged) return kDamaged;
  fmt::print("{}, no {}damage\n", libraft::base::counted(log->groups.size(), "group"),
             log->remarks.empty() ? "" : "other ");
  return kIntact;
}

int run(bool prints, std::string folder) {
  const auto files = libraft::posix_file_system();
  const auto has = [&](const char* name) {
    const auto exists = files->exists(folder + "/" + name);
    return exists && *exists;
  };
  const bool is_of_host = !has("lock") && has("log/lock");
  if (is_of_host) folder += "/log";
  const std::string lock_path = folder + "/lock";
  if (!has("lock")) {
    fmt::print(stderr, "raft_wal: {}: this is not the folder of a node\n", escaped(folder));
    return kUsage;
  }
  const auto lock = files->lock(lock_path);
  if (!lock) {
    const bool is_locked = lock.error() == libraft::errc::locked;
    fmt::print(stderr, "raft_wal: {}: {}\n", escaped(folder),
               is_locked ? "a node uses this folder. Stop it first." : lock.error().message());
    return kUsage;
  }
  if (is_of_host) return run_on_shared_log(prints, *files, folder);
  std::uint64_t records = 0;
  std::uint64_t writes = 0;
  const auto visit = [&](const WalRecord& record) {
    ++records;
    writes += record.begins_write ? 1 : 0;
    if (prints) {
      fmt::print("{}  byte {:<10} {}{}\n", escaped(record.file), record.offset, record.begins_write ? "" : "+ ",
                 description_of(record));
    }
  };
  std::string reason;
  const auto end = libraft::inspect_wal(*files, folder, visit, reason);
  // The files say which storage has written them.
  if (std::string other; !end && records == 0) {
    const std::error_code error = libraft::inspect_shared_log(*files, folder, other).error();
    const bool is_damaged = end.error() == libraft::errc::unsupported_version && error == libraft::errc::corrupt_data;
    if (!error || is_damaged) return run_on_shared_log(prints, *files, folder);
  }
  if (!end) {
    fmt::print("{}\n", escaped(reason));
    return kDamaged;
  }
  if (!end->empty()) fmt::print("{}\n", escaped(*end));
  fmt::print("{} in {}, no {}damage\n", libraft::base::counted(records, "record"),
             libraft::base::counted(writes, "write"), end->empty() ? "" : "other ");
  return kIntact;
}

}  // namespace

int main(int argc, char** argv) {
  std::string command;
  std::string folder;
  libraft::tools::CommandLine command_line(
      "Prints or verifies the log that a node keeps in a folder (wal_storage). It changes nothing.\n"
      "\n"
      "  raft_wal dump FOLDER     prints one line for each record; a + continues the write of the line before\n"
      "  raft_wal verify FOLDER   only verifies all records, the snapshot and the superblocks\n"
      "\n"
      "For the folder of a host or of a shared_log, dump prints one line for each group.\n"
      "\n"
      "Exit status: 0 no damage that a crash cannot cause, 1 the log is damaged, 2 wrong options,\n"
      "or a node uses the folder.");
  command_line.argument("command", command, "dump or verify");
  command_line.argument("folder", folder, "the folder of the node or the host");
  if (const auto end = command_line.parse(argc, argv)) return *end;
  if (command != "dump" && command != "verify") {
    fmt::print(stderr, "raft_wal: unknown command '{}'. Use dump or verify.\n", escaped(command));
    return kUsage;
  }
  try {
    return run(command == "dump", folder);
  } catch (const std::exception& error) {
    fmt::print(stderr, "raft_wal: {}\n", escaped(error.what()));
    return kUsage;
  }
}
