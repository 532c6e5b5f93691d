#include "node/session_machine.hpp"

#include "node/snapshot_trailer.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>

namespace libraft::node {
namespace {

/// A committed entry is never skipped, so this fails the node.
Envelope envelope_at(LogIndex index, const Bytes& entry) {
  auto envelope = open_envelope(entry);
  if (!envelope) throw std::runtime_error(fmt::format("entry {} has a malformed head of a session", index.value));
  return *std::move(envelope);
}

}  // namespace

void SessionMachine::apply(ApplyBatch& batch) {
  const auto is_wrapped = [this](const AppliedCommand& entry) {
    return is_enveloped(entry.id().index, entry.command());
  };
  if (std::none_of(batch.begin(), batch.end(), is_wrapped)) return execute(batch);

  struct Judged {
    Envelope envelope;
    Verdict verdict = Verdict::execute;
  };
  std::vector<Judged> judged;
  std::vector<AppliedCommand> commands;
  judged.reserve(batch.size());
  commands.reserve(batch.size());
  // Another thread has written the entries, so each head would be a cache miss of its own.
  for (const AppliedCommand& entry : batch) __builtin_prefetch(entry.command().data());
  for (const AppliedCommand& entry : batch) {
    const LogIndex index = entry.id().index;
    Envelope envelope = is_wrapped(entry) ? envelope_at(index, entry.bytes()) : Envelope{{}, {}, entry.bytes()};
    const Verdict verdict = envelope.session.empty() ? Verdict::execute : table_.admit(envelope, index);
    if (verdict == Verdict::execute) commands.emplace_back(entry.id(), std::move(envelope.command));
    judged.push_back({std::move(envelope), verdict});
  }
  ApplyBatch executed(std::move(commands), batch.last(), batch.state_machine_version());
  execute(executed);

  auto entry = batch.begin();
  auto command = executed.begin();
  for (const auto& [envelope, verdict] : judged) {
    if (verdict != Verdict::execute) {
      settle(envelope, verdict);
    } else if (envelope.session.empty()) {
      entry->reply((command++)->take_reply());
    } else {
      Applied result{entry->id().index, entry->id().term, (command++)->take_reply()};
      replies_.add(envelope, result);
      if (envelope.stamp.origin == origin_) {
        if (settled_.empty()) settled_.reserve(judged.size());
        settled_.push_back({envelope.has_client(), envelope.stamp.ticket, {}, std::move(result)});
      }
    }
    ++entry;
  }
}

void SessionMachine::execute(ApplyBatch& batch) {
  machine_.apply(batch);
  if (history_) history_->add(batch);
}

void SessionMachine::continue_after(LogIndex applied) {
  if (history_ && history_->last() != applied) history_->begin_after(applied);
}

std::vector<std::uint64_t> SessionMachine::reply_sums() const {
  return history_ ? history_->sums() : std::vector<std::uint64_t>();
}

/// A reply can outlast its session, and then still settles the request.
void SessionMachine::settle(const Envelope& envelope, Verdict verdict) {
  if (envelope.stamp.origin != origin_) return;
  if (const Applied* const first = replies_.find(envelope))
    return settled_.push_back({envelope.has_client(), envelope.stamp.ticket, {}, *first});
  settled_.push_back({envelope.has_client(),
                      envelope.stamp.ticket,
                      verdict == Verdict::repeat ? errc::reply_expired : errc::session_expired,
                      {}});
}

void SessionMachine::on_members(const ConfigurationAt& members) {
  if (!envelopes_after_ && allows_envelopes(members)) envelopes_after_ = members.at.index;
}

std::unique_ptr<SnapshotTask> SessionMachine::begin_snapshot() {
  std::unique_ptr<SnapshotTask> state = machine_.begin_snapshot();
  if (!state || !envelopes_after_) return state;
  std::string trailer;
  if (!table_.empty()) {
    codec::Writer out(trailer);
    table_.write(out);
    replies_.write(out);
  }
  return with_trailer(std::move(state), std::move(trailer));
}

std::error_code SessionMachine::restore(SnapshotReader& snapshot) {
  if (history_) history_->begin_after(snapshot.meta().last.index);
  const auto state_size = load(snapshot);
  if (!state_size) return state_size.error();
  if (*state_size == snapshot.meta().size) return machine_.restore(snapshot);
  StateReader state(snapshot, *state_size);
  return machine_.restore(state);
}

void SessionMachine::clear() {
  envelopes_after_.reset();
  table_ = {};
  replies_ = ReplyCache(replies_bytes_max_);
}

Result<std::uint64_t> SessionMachine::load(SnapshotReader& snapshot) {
  clear();
  on_members(snapshot.meta().configuration);
  if (!envelopes_after_) return snapshot.meta().size;
  const auto trailer = read_trailer(snapshot);
  if (!trailer) return trailer.error();
  if (trailer->data.empty()) return trailer->state_size;
  const CodecLimits limits;
  codec::Reader in(trailer->data, limits, nullptr);
  table_.read(in);
  replies_.read(in);
  in.finish();
  if (in.failed()) return in.error();
  return trailer->state_size;
}

void SessionMachine::replay(const Entry& entry) {
  if (entry.kind == EntryKind::configuration) {
    if (auto members = decode_configuration(entry.data)) on_members({entry.id, *std::move(members)});
  } else if (entry.kind == EntryKind::command && is_enveloped(entry.id.index, entry.data.view())) {
    const Envelope envelope = envelope_at(entry.id.index, entry.data);
    if (!envelope.session.empty()) static_cast<void>(table_.admit(envelope, entry.id.index));
  }
}

}  // namespace libraft::node
