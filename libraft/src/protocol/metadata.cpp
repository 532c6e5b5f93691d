#include "protocol/metadata.hpp"

#include "codec/fields.hpp"
#include "core/members.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace libraft::protocol {
namespace {

constexpr std::uint8_t kMetadataVersion = 4;

/// The metadata of release 0.3.0 have only these.
void first_fields(auto& io, auto& metadata) {
  io.fixed(metadata.founder.value, metadata.incarnation.value, metadata.rival.value);
  codec::start_fields(io, metadata);
}

void divergence_fields(auto& io, auto& divergence) {
  io.varint(divergence.node.value, divergence.first.value, divergence.last.value);
  io.boolean(divergence.is_of_state, divergence.is_outvoted);
}

}  // namespace

bool is_rolled_back(std::span<const rpc::Start> starts, const rpc::Start& seen) {
  return !starts.empty() && seen.number >= starts.front().number &&
         std::find(starts.begin(), starts.end(), seen) == starts.end();
}

void Metadata::add_start(std::uint64_t nonce) {
  starts.push_back({starts.empty() ? 1 : starts.back().number + 1, nonce});
  if (starts.size() > kStartsMax) starts.erase(starts.begin());
}

bool Metadata::see(NodeId node, Incarnation of_node, std::span<const rpc::Start> its_starts) {
  if (its_starts.empty()) return false;
  const auto before = std::find_if(seen.begin(), seen.end(), [&](const rpc::SeenStart& each) {
    return each.node == node && each.incarnation == of_node;
  });
  if (before != seen.end()) {
    // A rolled-back disk must not erase the evidence against it. A late message of an earlier start looks the same.
    if (before->start == its_starts.back() || is_rolled_back(its_starts, before->start)) return false;
    seen.erase(before);
  }
  seen.push_back({node, of_node, its_starts.back()});
  if (seen.size() > kSeenMax) seen.erase(seen.begin());
  return true;
}

rpc::Handshake Metadata::handshake_for(NodeId peer, const Configuration& committed) const {
  const Peer* const member = core::find(committed, peer);
  rpc::Handshake handshake{starts, {}, member != nullptr, member != nullptr ? member->incarnation : Incarnation{}};
  std::copy_if(seen.begin(), seen.end(), std::back_inserter(handshake.seen),
               [peer](const rpc::SeenStart& each) { return each.node == peer; });
  return handshake;
}

std::string encode_metadata(const Metadata& metadata) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  codec::Writer& out = io.out;
  out.byte(kMetadataVersion);
  first_fields(io, metadata);
  std::string members;
  if (metadata.members.at != LogId{}) encode(metadata.members.value, members);
  if (members.size() > Metadata::kMembersBytesMax) members.clear();
  out.text(members);
  if (!members.empty()) io.varint(metadata.members.at.index.value, metadata.members.at.term.value);
  const bool has_commit = metadata.commit != LogId{};
  const bool has_digest = metadata.plain_snapshot != 0;
  const bool has_tail = has_commit || metadata.outvoted || metadata.address != 0;
  if (metadata.suspects_loss || has_digest || has_tail) out.boolean(metadata.suspects_loss);
  if (has_digest || has_tail) out.boolean(has_digest);
  if (has_digest) out.fixed(metadata.plain_snapshot);
  if (has_tail) out.boolean(has_commit);
  if (has_commit) io.varint(metadata.commit.index.value, metadata.commit.term.value);
  if (metadata.outvoted || metadata.address != 0) out.boolean(metadata.outvoted.has_value());
  if (metadata.outvoted) divergence_fields(io, *metadata.outvoted);
  if (metadata.address != 0) {
    out.boolean(true);
    out.fixed(metadata.address);
  }
  return bytes;
}

Result<Metadata> decode_metadata(std::string_view bytes) {
  if (bytes.empty()) return Metadata{};
  const Bytes input(bytes);
  const CodecLimits limits;
  codec::Reader in(input, limits, nullptr);
  if (in.byte("the version") != kMetadataVersion) return errc::unsupported_version;
  Metadata metadata;
  codec::Decoder io{in};
  first_fields(io, metadata);
  const Bytes members = in.at() < input.size() ? in.bytes("the members", Metadata::kMembersBytesMax) : Bytes();
  if (!members.empty()) {
    auto configuration = decode_configuration(members);
    if (!configuration) return configuration.error();
    metadata.members.value = *std::move(configuration);
    io.varint(metadata.members.at.index.value, metadata.members.at.term.value);
  }
  metadata.suspects_loss = in.at() < input.size() && in.byte("the possible log loss") == 1;
  if (in.at() < input.size() && in.byte("the plain snapshot") == 1)
    metadata.plain_snapshot = in.fixed("the plain snapshot");
  if (in.at() < input.size() && in.byte("the committed entry") == 1)
    io.varint(metadata.commit.index.value, metadata.commit.term.value);
  if (in.at() < input.size() && in.byte("the divergence") == 1) divergence_fields(io, metadata.outvoted.emplace());
  if (in.at() < input.size() && in.byte("the address") == 1) metadata.address = in.fixed("the address");
  // A later release may append fields, and a node can return from it while the cluster version is held.
  if (in.failed()) return in.error();
  return metadata;
}

}  // namespace libraft::protocol
