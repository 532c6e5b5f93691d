// The encoding of starts, which the metadata of a node and its handshakes share.
#pragma once

#include "codec/reader.hpp"
#include "codec/rpc.hpp"
#include "codec/writer.hpp"

#include <vector>

namespace libraft::codec {

inline void write_start(Writer& out, const rpc::Start& start) {
  out.varint(start.number);
  out.fixed(start.nonce);
}
inline rpc::Start read_start(Reader& in) {
  const std::uint64_t number = in.varint("the number of a start");
  return {number, in.fixed("the nonce of a start")};
}

inline void write_starts(Writer& out, const std::vector<rpc::Start>& starts) {
  out.varint(starts.size());
  for (const rpc::Start& start : starts) write_start(out, start);
}
inline std::vector<rpc::Start> read_starts(Reader& in) {
  std::vector<rpc::Start> starts(in.count("the number of starts", rpc::Start::kCountMax, sizeof(rpc::Start::nonce)));
  for (rpc::Start& start : starts) start = read_start(in);
  return starts;
}

inline void write_seen(Writer& out, const std::vector<rpc::SeenStart>& seen) {
  out.varint(seen.size());
  for (const rpc::SeenStart& each : seen) {
    out.fixed(each.node.value);
    out.fixed(each.incarnation.value);
    write_start(out, each.start);
  }
}
inline std::vector<rpc::SeenStart> read_seen(Reader& in) {
  std::vector<rpc::SeenStart> seen(
      in.count("the number of seen starts", rpc::SeenStart::kCountMax, sizeof(rpc::Start::nonce)));
  for (rpc::SeenStart& each : seen) {
    each.node.value = in.fixed("the id of a node");
    each.incarnation.value = in.fixed("the incarnation of a node");
    each.start = read_start(in);
  }
  return seen;
}

}  // namespace libraft::codec
