#include "node/state/reply_cache.hpp"

#include "base/digest.hpp"

#include <libraft/options.hpp>

#include <algorithm>
#include <limits>
#include <utility>

namespace libraft::node {
namespace {

// The approximate memory beside a key and a reply.
constexpr std::size_t kCachedSessionBytes = 160;
constexpr std::size_t kCachedReplyBytes = 96;

std::uint64_t digest_of_command(const protocol::Envelope& envelope) {
  return base::digest64(envelope.command.view()) | 1;
}

}  // namespace

void ReplyCache::add(const protocol::Envelope& envelope, const Applied& result, bool stores_digest) {
  if (result.reply.size() > bytes_max_ / 4) return erase(envelope);  // it would displace too many others
  Kept kept{envelope.stamp.sequence, result, 0, stores_digest};
  // The reply of a client stays for long, and may be a slice of a large message.
  if (envelope.is_named()) kept.result.reply = Bytes(result.reply.view());
  if (envelope.has_client()) kept.digest = digest_of_command(envelope);
  Replies& replies = insert(envelope.session, std::move(kept));
  if (envelope.has_client()) {
    if (replies.view().size() > kRepliesOfClientMax) drop_first(replies);
  } else if (envelope.is_ordered()) {
    while (replies.view().front().sequence <= envelope.stamp.sequence - envelope.stamp.window) drop_first(replies);
  } else {
    while (replies.view().front().sequence < envelope.stamp.oldest_open) drop_first(replies);
  }
  shrink();
}

void ReplyCache::erase(const protocol::Envelope& envelope) {
  const Kept* const kept = kept_for(envelope);
  if (kept == nullptr) return;
  bytes_ -= kCachedReplyBytes + kept->result.reply.size();
  std::vector<Kept>& slots = sessions_.use(envelope.session).slots;
  slots.erase(slots.begin() + (kept - slots.data()));
}

ReplyCache::Replies& ReplyCache::insert(std::string_view key, Kept kept) {
  Replies* const known = sessions_.touch(key);
  if (known == nullptr) bytes_ += kCachedSessionBytes + key.size();
  bytes_ += kCachedReplyBytes + kept.result.reply.size();
  Replies& replies = known != nullptr ? *known : sessions_.use(key);
  const auto first = replies.slots.begin() + static_cast<std::ptrdiff_t>(replies.dropped);
  auto place = replies.slots.end();
  while (place != first && (place - 1)->sequence > kept.sequence) --place;
  if (place != first && (place - 1)->sequence == kept.sequence) {  // see erase()
    bytes_ -= kCachedReplyBytes + (place - 1)->result.reply.size();
    *(place - 1) = std::move(kept);
  } else {
    replies.slots.insert(place, std::move(kept));
  }
  return replies;
}

void ReplyCache::drop_first(Replies& replies) {
  bytes_ -= kCachedReplyBytes + std::exchange(replies.slots[replies.dropped].result.reply, {}).size();
  if (2 * ++replies.dropped < replies.slots.size()) return;
  const auto dropped = static_cast<std::ptrdiff_t>(std::exchange(replies.dropped, 0));
  replies.slots.erase(replies.slots.begin(), replies.slots.begin() + dropped);
}

void ReplyCache::shrink() {
  while (bytes_ > bytes_max_) {
    auto& [key, replies] = sessions_.oldest();
    if (!replies.view().empty()) drop_first(replies);
    if (!replies.view().empty()) continue;
    bytes_ -= kCachedSessionBytes + key.size();
    sessions_.drop_oldest();
  }
}

const Applied* ReplyCache::find(const protocol::Envelope& envelope) const {
  const Kept* const kept = kept_for(envelope);
  return kept == nullptr ? nullptr : &kept->result;
}

bool ReplyCache::is_reused(const protocol::Envelope& envelope) const {
  const Kept* const kept = kept_for(envelope);
  return kept != nullptr && kept->digest != 0 && kept->digest != digest_of_command(envelope);
}

const ReplyCache::Kept* ReplyCache::kept_for(const protocol::Envelope& envelope) const {
  const Replies* const replies = sessions_.find(envelope.session);
  if (replies == nullptr) return nullptr;
  const std::uint64_t sequence = envelope.stamp.sequence;
  const std::span<const Kept> all = replies->view();
  const auto found = std::partition_point(all.begin(), all.end(), [&](const Kept& k) { return k.sequence < sequence; });
  return found != all.end() && found->sequence == sequence ? &*found : nullptr;
}

void ReplyCache::write(codec::Writer& out) const {
  out.varint(sessions_.size());
  for (const auto& [key, replies] : sessions_) {
    out.text(key);
    out.varint(replies.view().size());
    for (const Kept& kept : replies.view()) {
      const Applied& result = kept.result;
      for (const std::uint64_t number : {kept.sequence, result.index.value, result.term.value}) out.varint(number);
      out.text(result.reply.view());
    }
  }
}

void ReplyCache::write_digests(codec::Writer& out) const {
  for (const auto& [key, replies] : sessions_) {
    if (!std::string_view(key).starts_with(protocol::kClientSession)) continue;
    for (const Kept& kept : replies.view()) out.fixed(kept.stores_digest ? kept.digest : 0);
  }
}

void ReplyCache::read(codec::Reader& in, std::size_t size) {
  constexpr std::size_t kAny = std::numeric_limits<std::size_t>::max();  // the size of the input bounds it
  std::vector<std::pair<Bytes, Kept>> all;
  for (std::size_t sessions = in.count("the number of sessions", kAny, 1); sessions > 0 && !in.failed(); --sessions) {
    const Bytes key = in.bytes("the key of a session", 1 + SubmitOptions::kClientBytesMax);
    for (std::size_t left = in.count("the number of replies", kAny, 1); left > 0 && !in.failed(); --left) {
      Kept kept;
      for (std::uint64_t* number : {&kept.sequence, &kept.result.index.value, &kept.result.term.value}) {
        *number = in.varint("a field of a reply");
      }
      kept.result.reply = Bytes(in.bytes("a reply", kAny).view());
      all.emplace_back(key, std::move(kept));
    }
  }
  const bool has_digests = in.at() < size;
  for (auto& [key, kept] : all) {
    if (has_digests && key.view().starts_with(protocol::kClientSession))
      kept.digest = in.fixed("the digest of a command");
    insert(key.view(), std::move(kept));
  }
  shrink();
}

}  // namespace libraft::node
