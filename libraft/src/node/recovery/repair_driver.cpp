#include "node/recovery/repair_driver.hpp"

#include "base/overloaded.hpp"
#include "node/state/snapshot_trailer.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// Returns the next entries of the repaired log from `first` on, and none at its end.
Result<std::vector<Entry>> read_repaired(const protocol::Repair::RebuildStorage& log, Salvage& salvage,
                                         LogIndex first) {
  constexpr std::size_t kCopiedBytes = 1u << 20;
  std::vector<Entry> entries;
  if (first > log.last) return entries;
  auto at = log.fetched.lower_bound(first);
  if (at == log.fetched.end()) return salvage.read(first, log.last, kCopiedBytes);
  if (at->first != first) return salvage.read(first, std::min(log.last, previous(at->first)), kCopiedBytes);
  for (std::size_t bytes = 0;
       at != log.fetched.end() && at->first == first && first <= log.last && bytes < kCopiedBytes; ++at) {
    bytes += charged_bytes(entries.emplace_back(at->second));
    first = next(first);
  }
  return entries;
}

}  // namespace

template <class Function, class... Arguments>
void RepairDriver::step(Function function, const Arguments&... arguments) {
  if (stop_.requested()) return;
  std::vector<Repair::Action> actions;
  (repair_.*function)({options_, parts_.runtime.now(), actions}, arguments...);
  follow_sources();
  for (Repair::Action& action : actions) carry_out(action);
  sender_.flush();
  if (!actions.empty()) parts_.host.on_repair_step();
}

RepairDriver::RepairDriver(const base::NodeSettings& options, const Identity& identity, Repair::Self self,
                           const Parts& parts)
    : options_(options),
      parts_(parts),
      addresses_(options, self.metadata.address),
      repair_(options, std::move(self), parts.salvage.damage(),
              parts.held != nullptr ? parts.held->meta.last.index : LogIndex{}),
      sender_(parts.transport, identity, parts.reporter.metrics()),
      errands_(parts.runtime, Lane::storage, [this](const Failure& thrown) { fail(thrown.error, thrown.reason); }),
      supplier_(
          options, errands_,
          {[this](LogIndex first, LogIndex last, std::size_t bytes) { return parts_.salvage.read(first, last, bytes); },
           [this] { return parts_.salvage.snapshot(); },
           [this](const Routing& request, const rpc::Body& reply) { step(&Repair::on_supplied, request, reply); },
           [](const char*) {}, parts.budget}) {}

/// Fetched entries and snapshots can name further members.
void RepairDriver::follow_sources() {
  Configuration sources = repair_.sources(options_);
  if (sources == sources_) return;
  addresses_.update(sources, sources.addresses);
  if (addresses_.has_moved()) parts_.reporter.log(LogLevel::warning, "{}", addresses_.mismatch());
  sender_.set_peers(addresses_.peers());
  sources_ = std::move(sources);
}

void RepairDriver::start() {
  const auto lacks_state = [this] {
    const auto snapshot = parts_.salvage.snapshot();
    const Result<bool> is_empty = snapshot ? is_placeholder(**snapshot) : snapshot.error();
    return is_empty && *is_empty;
  };
  if (repair_.plan().stored().snapshot) {
    errands_.add(lacks_state, [this](bool is_empty) {
      if (!is_empty) repair_.offer_snapshot();
    });
  }
  step(&Repair::start, parts_.held != nullptr && parts_.held->task != nullptr);
  parts_.host.on_repair_step();  // a repair that can ask nobody has a deadline too
}

void RepairDriver::receive(const Message& message) {
  if (is_request(message.body) && addresses_.on_called(message.route.from)) sender_.set_peers(addresses_.peers());
  step(&Repair::on_message, message);
}

void RepairDriver::on_time(TimePoint now) {
  supplier_.on_time(now);
  step(&Repair::on_time);
}

void RepairDriver::carry_out(Repair::Action& action) {
  Reporter& reporter = parts_.reporter;
  std::visit(base::Overloaded{
                 [&](Message& message) {
                   sender_.submit({std::move(message), {}});
                 },
                 [&](const protocol::Report& report) { reporter.log(report.level, "{}", report.text); },
                 [&](Mark mark) { reporter.marks().hit(mark); },
                 [&](const protocol::SupplyEntries& supply) { supplier_.serve(supply); },
                 [&](const protocol::SupplySnapshot& supply) { supplier_.serve(supply.route, supply.wanted); },
                 [&](const protocol::CopyGivenUp& copy) { reporter.on_copy_given_up(copy.peer, copy.entry); },
                 [&](const Repair::SaveState&) { save_state(); },
                 [&](const Repair::StorePart& part) { store(part); },
                 [&](const Repair::Dropped& dropped) {
                   if (reporter.on_committed_dropped(dropped.first)) return;
                   reporter.log(LogLevel::warning, "dropping {} and all later ones, which were never committed",
                                dropped.what);
                 },
                 [&](const Repair::Silent& silent) {
                   if (addresses_.try_other(silent.voter)) sender_.set_peers(addresses_.peers());
                 },
                 [&](Repair::RebuildStorage& contents) { rebuild(std::move(contents)); },
             },
             action);
}

void RepairDriver::save_state() {
  errands_.add(
      [this] {
        HeldState& held = *parts_.held;
        const std::unique_ptr<SnapshotTask> task = std::move(held.task);
        auto writer = parts_.salvage.create_snapshot(held.meta);
        if (!writer) return writer.error();
        const SaveErrors errors = node::save_state(*task, stop_, **writer, held.meta);
        if (!errors.storage && !errors.machine) writer_ = *std::move(writer);
        return errors.storage ? errors.storage : errors.machine;
      },
      [this](std::error_code error) {
        if (error) return fail(error, "the state could not be saved to replace the damaged data: " + error.message());
        step(&Repair::on_state_saved, parts_.held->meta);
        parts_.host.on_repair_step();
      });
}

void RepairDriver::store(const Repair::StorePart& action) {
  errands_.add(
      [this, action]() -> std::error_code {
        const auto& [wanted, data] = action.part;
        if (wanted.offset == 0) {
          writer_.reset();
          digest_ = {};
          auto writer = parts_.salvage.create_snapshot(wanted.meta);
          if (!writer) return writer.error();
          writer_ = *std::move(writer);
        }
        digest_.update(data.view());
        if (action.is_last && digest_.value() != wanted.meta.digest) return errc::corrupt_data;
        if (const auto error = writer_->write(data.view())) return error;
        return action.is_last ? writer_->finish(wanted.meta) : std::error_code{};
      },
      [this, is_last = action.is_last](std::error_code error) {
        if (error || is_last) lacks_space_ = error == errc::no_space;
        if (!error || error == errc::corrupt_data || error == errc::no_space)
          return step(&Repair::on_part_stored, error);
        fail(error, "the snapshot of a peer could not be stored: " + error.message());
      });
}

void RepairDriver::rebuild(Repair::RebuildStorage contents) {
  supplier_.release_permits();
  lacks_space_ = false;
  const bool refutes_suspicion = contents.refutes_suspicion;
  errands_.add(
      [this, log = std::move(contents)] {
        supplier_.release();
        if (!log.has_new_snapshot) writer_.reset();
        LogIndex first = next(log.start.index);
        const auto next_entries = [&] {
          auto entries = read_repaired(log, parts_.salvage, first);
          if (entries) first.value += entries->size();
          return entries;
        };
        const auto error = parts_.salvage.rebuild({std::move(writer_), log.start, next_entries, log.loss});
        if (error) detail_ = parts_.storage.error_detail();
        return error;
      },
      [this, refutes_suspicion](std::error_code error) {
        // More damage has appeared since the storage was examined. Opening it again finds that.
        if (error && error != errc::corrupt_data) {
          return fail(error,
                      "the damaged storage could not be rebuilt: " + (detail_.empty() ? error.message() : detail_));
        }
        close();
        if (!error) {
          const protocol::RepairPlan& plan = repair_.plan();
          is_suspicion_refuted_ = refutes_suspicion;
          ++parts_.reporter.metrics().repairs;
          parts_.reporter.log(LogLevel::warning,
                              "repaired the storage: the snapshot covers entries up to {}, and the log ends with entry "
                              "{}. Check the disk",
                              plan.snapshot() ? plan.snapshot()->last.index.value : 0, plan.end().value);
        }
        parts_.host.on_repaired();
      });
}

void RepairDriver::fail(std::error_code error, const std::string& what) {
  close();
  parts_.host.on_repair_failed({error, what});
}

void RepairDriver::close() {
  stop_.request();
  errands_.close();
  supplier_.release_permits();
}

void RepairDriver::release() noexcept {
  supplier_.release();
  writer_.reset();
}

}  // namespace libraft::node
