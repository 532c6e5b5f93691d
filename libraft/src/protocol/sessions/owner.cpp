#include "protocol/sessions/owner.hpp"

#include "base/little_endian.hpp"
#include "codec/writer.hpp"
#include "protocol/sessions/head_reader.hpp"

#include <utility>

namespace libraft::protocol {
namespace {

/// The ordered clients of release 0.12.0 have random ids of this size, so no name has it.
constexpr std::size_t kRandomIdBytes = 16;

void write_owner(const Owner& owner, codec::Writer& out) {
  out.fixed(owner.start);
  out.boolean(owner.is_router);
  out.varint(owner.node.value);
}

/// It fills `owner` in place, because each node does this for each command, and a copy would wait for the single
/// stores.
void read_owner(HeadReader& in, Owner& owner) {
  const std::string_view start = in.bytes(sizeof(Owner::start));
  const std::uint64_t is_router = in.varint();
  owner.node.value = in.varint();
  owner.is_router = is_router == 1;
  in.has_failed = in.has_failed || is_router > 1 || owner.node == NodeId{};
  if (!in.has_failed) owner.start = base::get_number(start, 0);
}

}  // namespace

std::string id_of(const SessionName& name) {
  std::string id;
  codec::Writer out(id);
  write_owner(name.owner, out);
  out.varint(name.number);
  if (id.size() == kRandomIdBytes) out.byte(0);
  return id;
}

std::optional<SessionName> name_in(std::string_view key) {
  std::optional<SessionName> name;
  if (key.empty() || key.front() == kClientSession || key.size() == 1 + kRandomIdBytes) return name;
  HeadReader in{key.substr(1)};
  read_owner(in, name.emplace().owner);
  name->number = in.varint();
  const bool is_padded = key.size() == 2 + kRandomIdBytes && in.rest.size() == 1 && in.rest.front() == 0;
  if (in.has_failed || (!in.rest.empty() && !is_padded)) name.reset();
  return name;
}

std::string key_prefix(char kind, std::uint64_t start) {
  std::string prefix(1, kind);
  codec::Writer(prefix).fixed(start);
  return prefix;
}

Bytes bytes_of(const Release& release) {
  std::string bytes;
  codec::Writer out(bytes);
  write_owner(release.owner, out);
  for (const Release::Item& item : release.items) {
    out.byte(static_cast<std::uint8_t>(item.kind));
    out.varint(item.number);
    out.varint(item.sequence);
  }
  return Bytes(std::move(bytes));
}

std::optional<Release> release_in(const Bytes& bytes) {
  HeadReader in{bytes.view()};
  Release release;
  read_owner(in, release.owner);
  while (!in.has_failed && !in.rest.empty()) {
    const Release::Item item{in.bytes(1).front(), in.varint(), in.varint()};
    const bool is_known = item.kind == kOrderedSession ||
                          ((item.kind == kRoutedSession || item.kind == kSilentCallers) && item.sequence != 0);
    if (!is_known || release.items.size() == Release::kItemsMax) return std::nullopt;
    release.items.push_back(item);
  }
  return in.has_failed ? std::nullopt : std::optional(std::move(release));
}

}  // namespace libraft::protocol
