#include "node/memo.hpp"

#include "codec/starts.hpp"

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

constexpr std::uint8_t kMemoVersion = 4;

}  // namespace

bool is_old_copy(std::span<const Start> starts, const Start& seen) {
  return !starts.empty() && seen.number >= starts.front().number &&
         std::find(starts.begin(), starts.end(), seen) == starts.end();
}

void Memo::add_start(std::uint64_t nonce) {
  starts.push_back({starts.empty() ? 1 : starts.back().number + 1, nonce});
  if (starts.size() > kStartsMax) starts.erase(starts.begin());
}

bool Memo::see(NodeId node, Incarnation of_node, std::span<const Start> its_starts) {
  if (its_starts.empty()) return false;
  const auto before = std::find_if(seen.begin(), seen.end(), [&](const SeenStart& each) {
    return each.node == node && each.incarnation == of_node;
  });
  if (before != seen.end()) {
    // An old copy must not erase the evidence against it. A late message of an earlier start looks the same.
    if (before->start == its_starts.back() || is_old_copy(its_starts, before->start)) return false;
    seen.erase(before);
  }
  seen.push_back({node, of_node, its_starts.back()});
  if (seen.size() > kSeenMax) seen.erase(seen.begin());
  return true;
}

std::string encode_memo(const Memo& memo) {
  std::string bytes;
  codec::Writer out(bytes);
  out.byte(kMemoVersion);
  out.fixed(memo.founder.value);
  out.fixed(memo.incarnation.value);
  out.fixed(memo.rival.value);
  write_starts(out, memo.starts);
  write_seen(out, memo.seen);
  std::string members;
  if (memo.members.at != LogId{}) encode(memo.members.value, members);
  if (members.size() > Memo::kMembersBytesMax) members.clear();
  out.text(members);
  if (!members.empty()) {
    out.varint(memo.members.at.index.value);
    out.varint(memo.members.at.term.value);
  }
  if (memo.suspects_loss || memo.plain_snapshot != 0) out.boolean(memo.suspects_loss);
  if (memo.plain_snapshot == 0) return bytes;
  out.boolean(true);
  out.fixed(memo.plain_snapshot);
  return bytes;
}

Result<Memo> decode_memo(std::string_view bytes) {
  if (bytes.empty()) return Memo{};
  const Bytes input(bytes);
  const CodecLimits limits;
  codec::Reader in(input, limits, nullptr);
  if (in.byte("the version") != kMemoVersion) return errc::unsupported_version;
  Memo memo;
  memo.founder.value = in.fixed("the founder");
  memo.incarnation.value = in.fixed("the incarnation");
  memo.rival.value = in.fixed("the rival");
  memo.starts = read_starts(in);
  memo.seen = read_seen(in);
  // A memo of release 0.3.0 ends here.
  const Bytes members = in.at() < input.size() ? in.bytes("the members", Memo::kMembersBytesMax) : Bytes();
  if (!members.empty()) {
    auto configuration = decode_configuration(members);
    if (!configuration) return configuration.error();
    memo.members.value = *std::move(configuration);
    memo.members.at.index.value = in.varint("the index of the members");
    memo.members.at.term.value = in.varint("the term of the members");
  }
  memo.suspects_loss = in.at() < input.size() && in.byte("the suspicion") == 1;
  if (in.at() < input.size() && in.byte("the plain snapshot") == 1)
    memo.plain_snapshot = in.fixed("the plain snapshot");
  // A later release may append fields, and a node can return from it while the cluster version is held.
  if (in.failed()) return in.error();
  return memo;
}

}  // namespace libraft::node
