#include "node/reply_cache.hpp"

#include <libraft/options.hpp>

#include <algorithm>
#include <limits>
#include <utility>

namespace libraft::node {
namespace {

// The approximate memory beside a key and a reply.
constexpr std::size_t kCachedSessionBytes = 160;
constexpr std::size_t kCachedReplyBytes = 96;

}  // namespace

void ReplyCache::add(const Envelope& envelope, const Applied& result) {
  if (result.reply.size() > bytes_max_ / 4) return;  // it would displace too many others
  Kept kept{envelope.stamp.sequence, result};
  // The reply of a client stays for long, and may be a slice of a large message.
  if (envelope.has_client()) kept.result.reply = Bytes(result.reply.view());
  Replies& replies = insert(envelope.session, std::move(kept));
  if (envelope.has_client()) {
    if (replies.view().size() > kRepliesOfClientMax) drop_first(replies);
  } else {
    while (replies.view().front().sequence < envelope.stamp.oldest_open) drop_first(replies);
  }
  shrink();
}

ReplyCache::Replies& ReplyCache::insert(std::string_view key, Kept kept) {
  Replies* const known = sessions_.touch(key);
  if (known == nullptr) bytes_ += kCachedSessionBytes + key.size();
  bytes_ += kCachedReplyBytes + kept.result.reply.size();
  Replies& replies = known != nullptr ? *known : sessions_.use(key);
  const auto first = replies.slots.begin() + static_cast<std::ptrdiff_t>(replies.dropped);
  auto place = replies.slots.end();
  while (place != first && (place - 1)->sequence > kept.sequence) --place;
  replies.slots.insert(place, std::move(kept));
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
    drop_first(replies);
    if (!replies.view().empty()) continue;
    bytes_ -= kCachedSessionBytes + key.size();
    sessions_.drop_oldest();
  }
}

const Applied* ReplyCache::find(const Envelope& envelope) const {
  const Replies* const replies = sessions_.find(envelope.session);
  if (replies == nullptr) return nullptr;
  const std::uint64_t sequence = envelope.stamp.sequence;
  const std::span<const Kept> all = replies->view();
  const auto found = std::partition_point(all.begin(), all.end(), [&](const Kept& k) { return k.sequence < sequence; });
  return found != all.end() && found->sequence == sequence ? &found->result : nullptr;
}

void ReplyCache::write(codec::Writer& out) const {
  out.varint(sessions_.size());
  for (const auto& [key, replies] : sessions_) {
    out.text(key);
    out.varint(replies.view().size());
    for (const auto& [sequence, result] : replies.view()) {
      for (const std::uint64_t number : {sequence, result.index.value, result.term.value}) out.varint(number);
      out.text(result.reply.view());
    }
  }
}

void ReplyCache::read(codec::Reader& in) {
  constexpr std::size_t kAny = std::numeric_limits<std::size_t>::max();  // the size of the input bounds it
  for (std::size_t sessions = in.count("the number of sessions", kAny, 1); sessions > 0 && !in.failed(); --sessions) {
    const Bytes key = in.bytes("the key of a session", 1 + SubmitOptions::kClientBytesMax);
    for (std::size_t left = in.count("the number of replies", kAny, 1); left > 0 && !in.failed(); --left) {
      Kept kept;
      for (std::uint64_t* number : {&kept.sequence, &kept.result.index.value, &kept.result.term.value}) {
        *number = in.varint("a field of a reply");
      }
      kept.result.reply = Bytes(in.bytes("a reply", kAny).view());
      insert(key.view(), std::move(kept));
    }
  }
  shrink();
}

}  // namespace libraft::node
