#include "run/faults/disk_survey.hpp"

#include "protocol/metadata.hpp"

#include <libraft/testkit/fault_file_system.hpp>

#include <memory>

namespace libraft::testkit {
namespace {

bool passes_scrub(Storage& storage) {
  for (;;) {
    const auto step = storage.scrub(std::size_t{1} << 24);
    if (step.error() == std::errc::bad_message) continue;  // in a shared log: the group does not need these bytes
    if (!step || step->is_complete) return static_cast<bool>(step);
  }
}

DiskSurvey survey_from(const RecoveredState& state) {
  DiskSurvey survey;
  survey.hard_state = state.hard_state;
  survey.memo = state.memo;
  survey.log = TermLog(state.start, state.term_runs);
  if (state.snapshot) survey.snapshot = state.snapshot->last;
  survey.loss = state.loss;
  if (const auto memo = protocol::decode_metadata(state.memo); memo && memo->suspects_loss)
    survey.loss.is_suspected = true;
  return survey;
}

}  // namespace

bool DiskSurvey::can_read(LogId id) const {
  const auto contains = [id](const IndexRange& range) { return range.first <= id.index && id.index <= range.last; };
  return id.index > log.start().index && log.matches(id) &&
         std::none_of(unreadable.begin(), unreadable.end(), contains);
}

DiskSurvey survey_of(const FaultFileSystem& disk, const DiskStorage& storages, NodeId id,
                     std::span<const Corruption> corruptions) {
  const auto copy_to = [&](FaultFileSystem& copy) {
    copy.restore(disk.image());
    for (const Corruption& each : corruptions) each.apply_to(copy);
    copy.crash(1);
  };
  FaultFileSystem copy;
  copy_to(copy);
  const std::unique_ptr<Storage> storage = storages.make(copy, id);
  if (const auto opened = storage->open(); opened && (!*opened || passes_scrub(*storage)))
    return survey_from(opened->value_or(RecoveredState{}));
  DiskSurvey survey;
  if (const auto salvage = storage->salvage()) {
    survey = survey_from((*salvage)->damage().state);
    survey.unreadable = (*salvage)->damage().unreadable;
  } else {
    survey.is_lost = true;
  }
  // A lazy start skips older damage, and takes a damaged last write for a torn one. A salvage may keep its entries.
  FaultFileSystem lazy_copy;
  copy_to(lazy_copy);
  const auto lazy = storages.make(lazy_copy, id)->open_lazily();
  if (lazy && *lazy && (*lazy)->last.index < survey.log.last().index) {
    const DiskSurvey cut = survey_from(**lazy);
    survey.log = cut.log;
    survey.loss = cut.loss;
  }
  survey.is_damaged = true;
  return survey;
}

}  // namespace libraft::testkit
