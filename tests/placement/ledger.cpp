#include "placement/ledger.hpp"

#include "base/index_bump.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace placement_test {
namespace {

using libraft::Bytes;
using libraft::base::is_bumped;

std::uint64_t number_in(std::string_view text) {
  return std::stoull(std::string(text));
}

class ListMachine final : public libraft::StateMachine {
 public:
  ListMachine(Ledger& ledger, GroupId group) : ledger_(ledger), group_(group) {}

  void apply(libraft::ApplyBatch& batch) override {
    for (libraft::AppliedCommand& command : batch) {
      state_.push_back(number_in(command.command()));
      ledger_.on_applied(group_, command.id().index, state_);
      command.reply(std::to_string(state_.size()));
    }
  }
  libraft::Result<Bytes> query(std::string_view /*request*/) override { return Bytes(std::to_string(state_.size())); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    std::string bytes(state_.size() * sizeof(std::uint64_t), '\0');
    if (!bytes.empty()) std::memcpy(bytes.data(), state_.data(), bytes.size());
    return libraft::snapshot_of(Bytes(std::move(bytes)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto bytes = libraft::read_all(snapshot, 1u << 20);
    if (!bytes) return bytes.error();
    state_.resize(bytes->size() / sizeof(std::uint64_t));
    if (!state_.empty()) std::memcpy(state_.data(), bytes->view().data(), bytes->size());
    return {};
  }

 private:
  Ledger& ledger_;
  const GroupId group_;
  Commands state_;
};

}  // namespace

std::unique_ptr<libraft::StateMachine> Ledger::machine(GroupId group) {
  return std::make_unique<ListMachine>(*this, group);
}

void Ledger::fail(const char* invariant, const std::string& sentence) {
  if (violation_.empty()) violation_ = fmt::format("{}: {}", invariant, sentence);
}

void Ledger::on_applied(GroupId id, LogIndex index, const Commands& state) {
  Group& group = groups_[id];
  if (std::count(state.begin(), state.end(), state.back()) > 1) {
    fail("iM1", fmt::format("group {} has executed command {} twice", id.value, state.back()));
  }
  // The survivor applies entries that were never committed, and the old replicas may commit others.
  if (group.kept && index > *group.kept && !is_bumped(index)) return;
  Commands& known = (is_bumped(index) ? group.recovered : group.first).commands;
  if (known.size() < state.size() && std::equal(known.begin(), known.end(), state.begin())) known = state;
  if (known.size() < state.size() || known[state.size() - 1] != state.back()) {
    fail("iM2", fmt::format("two replicas of group {} differ at entry {}", id.value, index.value));
  }
}

void Ledger::on_committed(GroupId id, LogIndex commit, const libraft::Configuration& members) {
  Group& group = groups_[id];
  if (commit <= group.commit) return;
  const bool is_recovery = group.kept && members.founder != group.members.founder;
  if (!is_recovery && members.voters.size() < std::min(kFactor, group.members.voters.size())) {
    fail("iM4", fmt::format("group {} has only {} voters left", id.value, members.voters.size()));
  }
  group.commit = commit;
  group.members = members;
}

void Ledger::on_replica_deleted(GroupId id, NodeId host, bool is_recovered) {
  const Group& group = groups_[id];
  if (group.may_be_deleted || (group.kept && !is_recovered)) return;
  if (libraft::core::find(group.members.voters, host) == nullptr &&
      libraft::core::find(group.members.outgoing_voters, host) == nullptr) {
    return;
  }
  fail("iM4", fmt::format("host {} has deleted its replica of group {}, although it is a voter", host.value, id.value));
}

Ledger::Request Ledger::begin(GroupId id, bool is_query) {
  const Group& group = groups_[id];
  const bool follows_recovery = group.recovered.length_seen != 0;
  return {id, is_query ? 0 : ++last_command_, (follows_recovery ? group.recovered : group.first).length_seen,
          follows_recovery};
}

void Ledger::end(const Request& request, std::error_code error, const libraft::Applied& result) {
  Group& group = groups_[request.group];
  const bool is_query = request.command == 0;
  if (error && !is_query && error != libraft::condition::outcome_unknown) group.refused.push_back(request.command);
  if (error) return;
  const std::uint64_t length = number_in(result.reply.view());
  if (!is_query) group.acknowledged.push_back({request.command, length, result.index});
  const bool is_recovered = is_bumped(result.index);
  Era& era = is_recovered ? group.recovered : group.first;
  era.length_seen = std::max(era.length_seen, length);
  if (is_recovered != request.follows_recovery || (group.kept && !is_recovered)) return;
  if (length >= request.length_seen + (is_query ? 0 : 1)) return;
  fail("iM3", fmt::format("a client has seen {} commands in group {}, and a later one {}", request.length_seen,
                          request.group.value, length));
}

void Ledger::check_state(GroupId id, std::uint64_t length) {
  const Group& group = groups_[id];
  const Commands& state = (group.kept ? group.recovered : group.first).commands;
  if (state.size() != length) return fail("iM3", fmt::format("a query has not seen all of group {}", id.value));
  for (const Acknowledged& write : group.acknowledged) {
    if (group.kept && !is_bumped(write.index) && write.index > *group.kept) continue;
    if (write.length <= length && state[write.length - 1] == write.command) continue;
    fail("iM3", fmt::format("group {} has lost the acknowledged command {}", id.value, write.command));
  }
  const auto executed = std::find_first_of(state.begin(), state.end(), group.refused.begin(), group.refused.end());
  if (executed != state.end()) {
    fail("iM1", fmt::format("group {} has executed command {}, which was refused", id.value, *executed));
  }
}

}  // namespace placement_test
