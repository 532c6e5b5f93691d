#include "protocol/output.hpp"

#include "codec/rpc_codec.hpp"

namespace libraft::protocol {

void Output::send(const rpc::Rpc& rpc) {
  messages.push_back({codec::pack(rpc), {}});
}

void Output::clear() {
  messages.clear();
  events.clear();
  actions.clear();
  notices.clear();
}

}  // namespace libraft::protocol
