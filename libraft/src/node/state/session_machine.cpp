#include "node/state/session_machine.hpp"

#include "node/state/snapshot_trailer.hpp"
#include "platform/compiler.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <stdexcept>
#include <utility>

namespace libraft::node {
namespace {

/// In entries. A processor drops prefetches if too many are open.
constexpr std::ptrdiff_t kPrefetchDistance = 8;

/// Another thread has written the entry, so its head would be a cache miss, or two if it crosses a line.
void prefetch_head(std::string_view entry) {
  constexpr std::size_t kUsualHeadBytes = 40;
  platform::prefetch(entry.data());
  platform::prefetch(entry.data() + std::min(entry.size(), kUsualHeadBytes));
}

/// A committed entry is never skipped, so this fails the node.
void read_envelope_at(LogIndex index, const Bytes& entry, protocol::Envelope& blank) {
  if (!protocol::read_envelope(entry, blank))
    throw std::runtime_error(fmt::format("entry {} has a malformed head of a session", index.value));
}

protocol::Envelope envelope_at(LogIndex index, const Bytes& entry) {
  protocol::Envelope envelope;
  read_envelope_at(index, entry, envelope);
  return envelope;
}

/// The log is compacted behind a placeholder, so the state must be durable first.
class PlaceholderTask final : public SnapshotTask {
 public:
  PlaceholderTask(TransferArea& area, std::string sessions) : area_(area), sessions_(std::move(sessions)) {}

  std::error_code save(SnapshotSink& sink, const StopFlag&) override {
    if (const auto error = area_.sync()) return error;
    return sink.write(placeholder_with(sessions_));
  }

 private:
  TransferArea& area_;
  const std::string sessions_;
};

}  // namespace

void SessionMachine::apply(ApplyBatch& batch) {
  const auto is_wrapped = [this](const AppliedCommand& entry) {
    return is_enveloped(entry.id().index, entry.command());
  };
  apply_history_.on_applied(batch.last().index);
  if (!expects_stamps_ && !clock_.has_begun() && std::none_of(batch.begin(), batch.end(), is_wrapped))
    return execute(batch);

  struct Judged {
    protocol::Envelope envelope;
    Verdict verdict = Verdict::execute;
  };
  std::vector<Judged> judged(batch.size(), Judged{});  // GCC copies a blank one faster than it clears one
  // The replies of these sessions go at that entry, wherever the batch ends.
  std::map<LogIndex, std::vector<std::string>> released;
  std::vector<AppliedCommand> commands;
  commands.reserve(batch.size());
  auto ahead = batch.begin();
  auto place = judged.begin();
  for (const AppliedCommand& entry : batch) {
    for (; ahead != batch.end() && &*ahead - &entry < kPrefetchDistance; ++ahead) prefetch_head(ahead->command());
    const LogIndex index = entry.id().index;
    auto& [envelope, verdict] = *place++;
    if (is_wrapped(entry)) {
      read_envelope_at(index, entry.bytes(), envelope);
    } else {
      envelope.command = entry.bytes();
    }
    pass_time(index, envelope.time);
    if (!envelope.session.empty()) verdict = admit(envelope, index);
    if (verdict == Verdict::execute && envelope.stamp.has_command()) {
      // The reply of a client needs the digest of its command.
      commands.emplace_back(entry.id(), envelope.has_client() ? envelope.command : std::move(envelope.command),
                            offered(clock_.time(), envelope));
    }
    if (verdict != Verdict::execute) apply_history_.on_skipped(index);
    if (table_.has_released()) released.emplace(index, table_.take_released());
  }
  ApplyBatch executed(std::move(commands), batch.last(), batch.state_machine_version());
  execute(executed);

  replies_.set_limit(share_.room_for_replies(table_.bytes()));
  auto entry = batch.begin();
  auto command = executed.begin();
  for (const auto& [envelope, verdict] : judged) {
    if (rules_.have_owners(entry->id().index)) replies_.spare_awaited_replies();
    if (!released.empty() && released.begin()->first == entry->id().index)
      drop_replies(released.extract(released.begin()).mapped());
    if (verdict != Verdict::execute) {
      settle(envelope, verdict);
    } else if (envelope.session.empty()) {
      entry->reply((command++)->take_reply());
    } else {
      Applied result{entry->id().index, entry->id().term, {}};
      if (envelope.stamp.has_command()) result.reply = (command++)->take_reply();
      if (envelope.stamp.releases_sessions) drop_acknowledged(envelope);
      replies_.add(envelope, result, rules_.have_digests(result.index));
      if (envelope.stamp.origin == origin_) {
        if (settled_.empty()) settled_.reserve(judged.size());
        settled_.push_back({envelope.is_named(), envelope.stamp.ticket, {}, std::move(result)});
      }
    }
    ++entry;
  }
  charge_memory();
}

void SessionMachine::drop_replies(const std::vector<std::string>& prefixes) {
  for (const std::string& prefix : prefixes) replies_.erase_all(prefix);
}

void SessionMachine::drop_acknowledged(const protocol::Envelope& envelope) {
  const protocol::Release release = *protocol::release_in(envelope.command);
  for (const protocol::Release::Item& item : release.items) {
    if (item.kind == protocol::kSilentCallers) {
      replies_.erase_upto({item.sequence});
    } else if (item.sequence != 0) {
      replies_.acknowledge(release.key_of(item), item.sequence);
    }
  }
}

void SessionMachine::look_for_silent_callers(TimePoint now, LogIndex applied) {
  constexpr std::chrono::minutes kSilenceMax{1};  // six times the default timeout
  if (now - kSilenceMax < looked_at_) return;
  looked_at_ = now;
  const LogIndex old = std::exchange(applied_at_look_, applied);
  if (old != LogIndex{} && on_silent_callers_ && replies_.is_burdened_upto(old)) on_silent_callers_(old);
}

void SessionMachine::pass_time(LogIndex at, WallTime stamp) {
  if (clock_.take(at, stamp)) apply_history_.on_time_corrected(at, clock_.time());
}

void SessionMachine::execute(ApplyBatch& batch) {
  machine_.apply(batch);
  if (history_) history_->add(batch);
}

void SessionMachine::skip_to(LogId last, std::uint32_t state_machine_version) {
  ApplyBatch nothing({}, last, state_machine_version);
  machine_.apply(nothing);
  continue_after(last.index);
}

void SessionMachine::continue_after(LogIndex applied) {
  if (history_ && history_->last() != applied) history_->begin_after(applied);
}

std::vector<std::uint64_t> SessionMachine::reply_sums() const {
  return history_ ? history_->sums() : std::vector<std::uint64_t>();
}

/// A reply can outlast its session, and then still settles the request.
void SessionMachine::settle(const protocol::Envelope& envelope, Verdict verdict) {
  if (envelope.stamp.origin != origin_) return;
  if (verdict == Verdict::early) return settled_.push_back({true, envelope.stamp.ticket, errc::out_of_order, {}});
  if (replies_.is_reused(envelope)) {
    return settled_.push_back({envelope.is_named(), envelope.stamp.ticket, errc::sequence_reused, {}});
  }
  if (const Applied* const first = replies_.find(envelope))
    return settled_.push_back({envelope.is_named(), envelope.stamp.ticket, {}, *first});
  settled_.push_back({envelope.is_named(),
                      envelope.stamp.ticket,
                      verdict == Verdict::repeat ? errc::reply_expired : errc::session_expired,
                      {}});
}

void SessionMachine::on_members(const ConfigurationAt& members) {
  apply_history_.on_members(members);
  rules_.on_members(members);
}

std::unique_ptr<SnapshotTask> SessionMachine::begin_snapshot() {
  if (area_ || has_trailer()) are_snapshots_plain_ = false;
  if (area_) return std::make_unique<PlaceholderTask>(*area_, encoded_sessions());
  return with_sessions(machine_.begin_snapshot());
}

std::unique_ptr<SnapshotTask> SessionMachine::with_sessions(std::unique_ptr<SnapshotTask> state) const {
  if (!state || !rules_.have_envelopes()) return state;
  return with_trailer(std::move(state), encoded_sessions());
}

std::string SessionMachine::encoded_sessions() const {
  std::string trailer;
  if (has_trailer()) {
    codec::Writer out(trailer);
    if (clock_.has_begun()) clock_.write(out);
    table_.write(out);
    replies_.write(out);
    if (rules_.have_digests()) replies_.write_digests(out);
    if (rules_.have_digests() && stores_apply_history_) apply_history_.write(out);
  }
  return trailer;
}

std::error_code SessionMachine::restore(SnapshotReader& snapshot) {
  if (history_) history_->begin_after(snapshot.meta().last.index);
  const auto state_size = load(snapshot);
  if (!state_size) return state_size.error();
  if (has_loaded_placeholder_) return errc::no_snapshot;
  const auto lock = area_ ? area_->exclude_sync() : std::unique_lock<std::mutex>();
  if (*state_size == snapshot.meta().size) return machine_.restore(snapshot);
  StateReader state(snapshot, *state_size);
  return machine_.restore(state);
}

void SessionMachine::clear() {
  clear_sessions();
  apply_history_.begin_after({}, {});
}

void SessionMachine::clear_sessions() {
  rules_ = {};
  has_loaded_placeholder_ = false;
  clock_.clear();
  table_ = {};
  replies_ = ReplyCache(share_.room_for_replies(0));
  charge_memory();
}

Result<std::uint64_t> SessionMachine::load(SnapshotReader& snapshot) {
  clear_sessions();
  apply_history_.begin_after(snapshot.meta().last.index, snapshot.meta().configuration);
  on_members(snapshot.meta().configuration);
  if (!rules_.have_envelopes()) return snapshot.meta().size;
  const auto trailer = read_trailer(snapshot);
  if (!trailer) return trailer.error();
  has_loaded_placeholder_ = trailer->is_of_placeholder;
  if (trailer->data.empty()) return trailer->state_size;
  const CodecLimits limits;
  codec::Reader in(trailer->data, limits, nullptr);
  if (trailer->data.view().starts_with(CommandClock::kMark)) clock_.read(in);
  table_.read(in, trailer->data.view().substr(in.at()).starts_with(SessionOwners::kMark));
  if (rules_.have_owners()) replies_.spare_awaited_replies();
  replies_.read(in, trailer->data.size());
  charge_memory();
  if (in.at() < trailer->data.size()) apply_history_.read(in, snapshot.meta().last.index);
  if (in.at() < trailer->data.size()) apply_history_.read_times(in);
  in.finish();
  if (in.failed()) return in.error();
  return trailer->state_size;
}

void SessionMachine::replay(const Entry& entry) {
  apply_history_.on_applied(entry.id.index);
  if (entry.kind == EntryKind::configuration) {
    if (auto members = decode_configuration(entry.data)) on_members({entry.id, *std::move(members)});
  } else if (entry.kind == EntryKind::command && is_enveloped(entry.id.index, entry.data.view())) {
    const protocol::Envelope envelope = envelope_at(entry.id.index, entry.data);
    pass_time(entry.id.index, envelope.time);
    if (envelope.session.empty()) return;
    const bool was_executed = admit(envelope, entry.id.index) == Verdict::execute;
    was_executed ? replies_.erase(envelope) : apply_history_.on_skipped(entry.id.index);
    drop_replies(table_.take_released());
    if (was_executed && envelope.stamp.releases_sessions) drop_acknowledged(envelope);
    charge_memory();
  } else if (entry.kind == EntryKind::command) {
    pass_time(entry.id.index, {});
  }
}

bool SessionMachine::can_redo(const Entry& entry) const {
  if (entry.kind == EntryKind::command && !clock_.has_kept_stamp(entry.id.index)) return false;
  if (entry.kind != EntryKind::command || !is_enveloped(entry.id.index, entry.data.view())) return true;
  const std::optional<protocol::Envelope> envelope = protocol::open_envelope(entry.data);
  if (!envelope || envelope->session.empty() || !envelope->stamp.has_command()) return envelope.has_value();
  const Applied* const first = replies_.find(*envelope);
  if (first == nullptr) return false;
  // A reply outlives its session. A request that began after that reply may be a new one with the same number.
  return first->index == entry.id.index || (first->index < entry.id.index && envelope->stamp.since < first->index);
}

void SessionMachine::redo(std::span<const Entry> entries, std::uint32_t state_machine_version) {
  std::vector<AppliedCommand> commands;
  for (const Entry& entry : entries) {
    if (entry.kind != EntryKind::command) continue;
    const LogIndex index = entry.id.index;
    protocol::Envelope envelope = is_enveloped(index, entry.data.view()) ? envelope_at(index, entry.data)
                                                                         : protocol::Envelope{{}, {}, entry.data};
    if (!envelope.stamp.has_command()) continue;
    const Applied* const first = envelope.session.empty() ? nullptr : replies_.find(envelope);
    if (first == nullptr || first->index == index)
      commands.emplace_back(entry.id, std::move(envelope.command), offered(envelope.time, envelope));
  }
  ApplyBatch batch(std::move(commands), entries.back().id, state_machine_version);
  machine_.apply(batch);
}

std::error_code SessionMachine::open_area() {
  if (has_opened_area_) return {};
  // After a lack of space, the area exists already.
  if (DurableState* const state = area_ ? nullptr : machine_.durable_state()) {
    TransferFolder folder = state->transfer_folder();
    if (!folder.files || folder.path.empty()) return errc::invalid_argument;
    area_ = std::make_unique<TransferArea>(*state, std::move(folder));
  }
  const std::error_code error = area_ ? area_->open() : std::error_code{};
  has_opened_area_ = !error;
  return error;
}

Result<BegunCapture> SessionMachine::begin_capture() {
  auto slot = area_->claim_slot();
  if (!slot) return slot.error();
  const SnapshotFolder& folder = (*slot)->folder();
  const std::error_code error = area_->state().capture_files(folder.path);
  if (error == std::errc::not_supported) {
    std::unique_ptr<SnapshotTask> task = with_sessions(machine_.begin_snapshot());
    // The error may be that of a system call, and the state machine may have no other way to be captured.
    if (!task) return error;
    return BegunCapture{*std::move(slot), std::move(task)};
  }
  auto rest = error ? error : describe_files(folder);
  if (!rest) return rest.error();
  return BegunCapture{*std::move(slot), with_sessions(snapshot_of(Bytes(*std::move(rest))))};
}

std::error_code SessionMachine::restore_files(SnapshotReader& received) {
  if (history_) history_->begin_after(received.meta().last.index);
  if (const auto loaded = load(received); !loaded) return loaded.error();
  const auto lock = area_->exclude_sync();
  return area_->state().restore_files(area_->incoming_folder().path, received.meta());
}

}  // namespace libraft::node
