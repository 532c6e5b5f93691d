// Takes the place of tls.cpp if libraft is built without OpenSSL.
#include "transport/tcp/tls.hpp"

namespace libraft::transport {

Expected<std::unique_ptr<Streams>> tls_streams(const TcpOptions&, NodeId, MessageSink&) {
  return failed(errc::invalid_options,
                "`tls` is set, but this libraft was built without TLS. Build it with OpenSSL and LIBRAFT_TLS=ON");
}

}  // namespace libraft::transport
