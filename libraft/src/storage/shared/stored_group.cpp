#include "storage/shared/stored_group.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <utility>

#include "storage/configurations_in_log.hpp"

namespace libraft::shared {

StoredGroup stored_group(const Journal& journal, GroupId group) {
  return journal.inspect([group](const GroupIndex& index) {
    const Group* const found = index.find(group);
    if (found == nullptr) return StoredGroup{{group, 0}, {}, 0};
    return StoredGroup{{group, found->generation}, found->state, entry_bytes(*found)};
  });
}

std::string snapshot_problem(const SnapshotFolder& folder, const StoredGroup& group,
                             const std::optional<SnapshotMeta>& snapshot) {
  const LogId covered = snapshot ? snapshot->last : LogId{};
  const LogId start = group.state.start;
  if (covered.index > start.index || covered == start) return {};
  return fmt::format("{}: the file is {}, but the log of the group starts after entry {} (term {})",
                     folder.snapshot_path(group.owner),
                     snapshot ? fmt::format("that of entry {} (term {})", covered.index.value, covered.term.value)
                              : std::string("missing"),
                     start.index.value, start.term.value);
}

Result<RecoveredState> recovered_state(const StoredGroup& group, const std::optional<SnapshotMeta>& snapshot,
                                       std::string& why) {
  const GroupState& state = group.state;
  auto genesis = decode_configuration(Bytes(state.genesis));
  std::error_code error = genesis.error();
  storage::ConfigurationsInLog configurations;
  for (const StoredConfiguration& each : state.configurations) {
    if (!error) error = configurations.add(each.at, Bytes(each.encoded));
  }
  if (error) {
    why = fmt::format("a configuration of group {} cannot be read: {}", group.owner.group.value, error.message());
    return error;
  }
  RecoveredState found;
  found.identity = state.identity;
  found.hard_state = state.hard_state;
  found.start = state.start;
  found.last = state.last();
  found.term_runs = state.term_runs;
  found.log_bytes = group.log_bytes;
  found.configurations = snapshot ? configurations.after(snapshot->configuration, snapshot->last.index)
                                  : configurations.after({{}, *std::move(genesis)}, {});
  found.snapshot = snapshot;
  found.loss = state.loss;
  found.memo = state.memo;
  return found;
}

}  // namespace libraft::shared
