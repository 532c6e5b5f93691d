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
  const bool is_spared = spares_awaited_ && !envelope.has_client();
  if (!is_spared && result.reply.size() > bytes_max_ / 4) return erase(envelope);  // it would displace too many others
  Kept kept{envelope.stamp.sequence, result, 0, stores_digest};
  // The reply of a client stays for long, and may be a slice of a large message.
  if (envelope.is_named()) kept.result.reply = result.reply.empty() ? Bytes() : Bytes(result.reply.view());
  if (envelope.has_client()) kept.digest = digest_of_command(envelope);
  Replies& replies = insert(envelope.session, std::move(kept));
  if (envelope.has_client()) {
    const std::uint64_t in_flight = envelope.stamp.ticket - envelope.stamp.oldest_open;
    if (replies.view().size() > kRepliesOfClientMax + in_flight) drop_first(replies);
  } else {
    while (replies.view().front().sequence <= envelope.acknowledged()) drop_first(replies);
  }
  shrink();
}

void ReplyCache::erase(const protocol::Envelope& envelope) {
  const Kept* const kept = kept_for(envelope);
  if (kept == nullptr) return;
  bytes_ -= kCachedReplyBytes + kept->result.reply.size();
  std::vector<Kept>& slots = sessions_of(envelope.session).use(envelope.session).slots;
  slots.erase(slots.begin() + (kept - slots.data()));
}

void ReplyCache::acknowledge(std::string_view key, std::uint64_t sequence) {
  Replies* const replies = of_library_.touch(key);
  if (replies == nullptr) return;
  while (!replies->view().empty() && replies->view().front().sequence <= sequence) drop_first(*replies);
  if (replies->view().empty()) erase_all(key);
}

void ReplyCache::erase_all(std::string_view prefix) {
  of_library_.erase_all(prefix, [this](const Sessions::Item& item) {
    bytes_ -= kCachedSessionBytes + item.key.size();
    for (const Kept& kept : item.value.view()) bytes_ -= kCachedReplyBytes + kept.result.reply.size();
  });
}

bool ReplyCache::is_burdened_upto(LogIndex index) const {
  return spares_awaited_ && bytes_ > bytes_max_ / 2 && of_library_.size() != 0 &&
         of_library_.begin()->value.last_use() <= index;
}

void ReplyCache::erase_upto(LogIndex index) {
  while (of_library_.size() != 0 && of_library_.oldest().value.last_use() <= index) drop_oldest(of_library_);
}

ReplyCache::Replies& ReplyCache::insert(std::string_view key, Kept kept) {
  Sessions& sessions = sessions_of(key);
  Replies* const known = sessions.touch(key);
  if (known == nullptr) bytes_ += kCachedSessionBytes + key.size();
  bytes_ += kCachedReplyBytes + kept.result.reply.size();
  Replies& replies = known != nullptr ? *known : sessions.use(key);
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

void ReplyCache::drop_oldest(Sessions& sessions) {
  auto& [key, replies] = sessions.oldest();
  if (!replies.view().empty()) drop_first(replies);
  if (!replies.view().empty()) return;
  bytes_ -= kCachedSessionBytes + key.size();
  sessions.drop_oldest();
}

void ReplyCache::shrink() {
  while (bytes_ > bytes_max_) {
    const bool may_go = of_library_.size() != 0 && !spares_awaited_;
    if (!may_go && of_users_.size() == 0) return;
    const bool is_older = may_go && (of_users_.size() == 0 ||
                                     of_library_.oldest().value.last_use() < of_users_.oldest().value.last_use());
    drop_oldest(is_older ? of_library_ : of_users_);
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
  const Replies* const replies = (envelope.has_client() ? of_users_ : of_library_).find(envelope.session);
  if (replies == nullptr) return nullptr;
  const std::uint64_t sequence = envelope.stamp.sequence;
  const std::span<const Kept> all = replies->view();
  const auto found = std::partition_point(all.begin(), all.end(), [&](const Kept& k) { return k.sequence < sequence; });
  return found != all.end() && found->sequence == sequence ? &*found : nullptr;
}

void ReplyCache::write(codec::Writer& out) const {
  out.varint(of_library_.size() + of_users_.size());
  for (const Sessions* const sessions : {&of_library_, &of_users_}) {
    for (const auto& [key, replies] : *sessions) {
      out.text(key);
      out.varint(replies.view().size());
      for (const Kept& kept : replies.view()) {
        const Applied& result = kept.result;
        for (const std::uint64_t number : {kept.sequence, result.index.value, result.term.value}) out.varint(number);
        out.text(result.reply.view());
      }
    }
  }
}

void ReplyCache::write_digests(codec::Writer& out) const {
  for (const auto& [key, replies] : of_users_) {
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
