#include "run/faults/old_data.hpp"

#include "protocol/envelope.hpp"
#include "simulation/node_access.hpp"

#include <libraft/codec.hpp>
#include <libraft/storage.hpp>
#include <libraft/versions.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

constexpr std::uint64_t kOldEntriesMax = 60;

Entry configuration_entry(LogId id, const Configuration& members) {
  std::string data;
  encode(members, data);
  return {id, EntryKind::configuration, Bytes(std::move(data))};
}

/// The log begins with `members`. It has its old version from the first entry on, or rises to it later.
std::vector<Entry> draw_old_log(const Service& service, Clients& clients, Configuration members,
                                std::size_t command_bytes_max, Random& random) {
  const Configuration first = members;
  members.versions.cluster =
      static_cast<std::uint32_t>(random.between(kUnsetClusterVersion, kOldestClusterVersion - 1));
  const bool rises = members.versions != first.versions;
  if (rises) {
    members.versions.state_machine = static_cast<std::uint32_t>(random.between(0, service.state_machine_version));
    for (const Peer& voter : members.voters) members.addresses.unmoved.push_back(voter.id);
  }
  const std::uint64_t length = random.log_between(1, kOldEntriesMax);
  const std::uint64_t rise_at = rises && random.chance(500000) ? random.between(1, length) : 1;
  // An own client must see each of its commands, and old commands have no time.
  const bool has_commands = service.command && service.stamps_commands != Stamps::always;
  std::vector<Entry> log;
  for (LogId id{{1}, kOldTerm}; id.index.value <= length; id.index = next(id.index)) {
    if (id.index.value == 1 || id.index.value == rise_at) {
      log.push_back(configuration_entry(id, id.index.value == rise_at ? members : first));
      continue;
    }
    Bytes command = has_commands ? service.command(random, clients.take_number()) : Bytes();
    const bool fits = has_commands && command.size() <= command_bytes_max && !protocol::has_envelope(command.view());
    log.push_back(fits ? Entry{id, EntryKind::command, std::move(command)} : Entry{id, EntryKind::noop, {}});
  }
  return log;
}

/// Returns what the node will find.
Result<std::optional<RecoveredState>> store(Storage& storage, const Identity& identity, const Configuration& genesis,
                                            const WriteBatch& batch) {
  if (const auto empty = storage.open(); !empty) return empty.error();
  if (const std::error_code error = storage.format(identity, genesis)) return error;
  if (const std::error_code error = storage.write(batch)) return error;
  storage.close();
  return storage.open();
}

}  // namespace

void write_old_data(const Service& service, Cluster& cluster, Clients& clients, Checks& checks, Random random) {
  Simulation& simulation = cluster.simulation();
  const NodeOptions options = next_options_of(simulation, NodeId{1});
  Configuration genesis;
  genesis.voters = options.bootstrap.value().voters;

  // The voters that have run, beginning with the leader.
  Configuration members = genesis;
  std::vector<Peer*> voters;
  for (Peer& voter : members.voters)
    voters.insert(voters.begin() + static_cast<std::ptrdiff_t>(random.below(voters.size() + 1)), &voter);
  const std::size_t majority = voters.size() / 2 + 1;
  if (voters.size() > majority && random.chance(300000)) voters.pop_back();
  for (Peer* const voter : voters) voter->incarnation = {random.draw() | 1};
  members.founder = voters.front()->incarnation;

  std::size_t command_bytes_max = options.core.command_bytes_max;
  for (const NodeId id : cluster.ids())
    command_bytes_max = std::min(command_bytes_max, next_options_of(simulation, id).core.command_bytes_max);
  const std::vector<Entry> log = draw_old_log(service, clients, members, command_bytes_max, random);
  const std::uint64_t committed = random.between(1, log.size());
  checks.on_old_log(genesis, log, {committed});

  for (std::size_t rank = 0; rank < voters.size(); ++rank) {
    const Peer& voter = *voters[rank];
    const std::uint64_t length = rank == 0 ? log.size() : random.between(rank < majority ? committed : 0, log.size());
    WriteBatch batch;
    batch.hard_state = HardState{kOldTerm, voters.front()->id};
    const std::vector<Entry> entries(log.begin(), log.begin() + static_cast<std::ptrdiff_t>(length));
    batch.entries = entries;
    const std::unique_ptr<Storage> storage = offline_storage_of(simulation, voter.id);
    const auto state = store(*storage, {options.cluster, options.group, voter.id, voter.incarnation}, genesis, batch);
    if (!state) {
      return checks.verdicts().report(
          "iD7", voter.id,
          fmt::format("the storage refuses old data: {} ({})", storage->error_detail(), state.error().message()));
    }
    storage->close();
    checks.on_recovered(voter.id, *state);
  }
}

}  // namespace libraft::testkit
