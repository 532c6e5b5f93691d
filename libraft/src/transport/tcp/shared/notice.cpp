#include "transport/tcp/shared/notice.hpp"

#include "codec/reader.hpp"
#include "codec/writer.hpp"

#include <fmt/format.h>

namespace libraft::transport {

void write_notice(const Notice& notice, std::string& out) {
  codec::Writer writer(out);
  writer.byte(static_cast<std::uint8_t>(notice.kind));
  writer.varint(notice.group.value);
}

std::string read_notices(const Notices& notices, const std::function<void(const Notice&)>& take) {
  const CodecLimits limits;
  std::string reason;
  codec::Reader in(notices.encoded, limits, &reason);
  while (in.at() < notices.encoded.size()) {
    const std::uint8_t number = in.byte("the kind");
    const auto kind = static_cast<Notice::Kind>(number);
    if (kind < Notice::Kind::alive || kind > Notice::Kind::absent) {
      return fmt::format("it sent a control frame with the unknown kind {}", number);
    }
    const GroupId group{in.varint("the group")};
    if (in.failed()) return "a control frame cannot be read: " + reason;
    take({kind, group});
  }
  return {};
}

}  // namespace libraft::transport
