#include "storage/segment/superblock.hpp"

#include <libraft/codec.hpp>

#include "base/digest.hpp"
#include "storage/segment/fields.hpp"

namespace libraft::storage {
namespace {

constexpr std::uint64_t kSuperblockVersion = 1;

std::string encoded_configuration(const Configuration& configuration) {
  std::string bytes;
  encode(configuration, bytes);
  return bytes;
}

void put_superblock(FixedWriter& out, const std::optional<Superblock>& superblock) {
  out.put(superblock.has_value());
  if (!superblock) return;
  out.put(superblock->begin.segment, superblock->begin.offset, superblock->end.segment, superblock->end.offset);
  out.put(superblock->checksum, encode_head(superblock->head, kFormatVersion), superblock->term_runs.size());
  for (const LogId& run : superblock->term_runs) out.put(run);
  out.put(superblock->configurations.size());
  for (const ConfigurationAt& each : superblock->configurations) out.put(each.at, encoded_configuration(each.value));
  out.put(encoded_configuration(superblock->side.genesis), superblock->side.loss, superblock->side.memo);
}

std::optional<Superblock> take_superblock(FixedReader& in) {
  const auto configuration = [&in] {
    auto decoded = decode_configuration(Bytes(in.text()));
    if (!decoded) in.fail(decoded.error());
    return decoded ? *std::move(decoded) : Configuration{};
  };
  if (in.number() == 0) return std::nullopt;
  Superblock superblock;
  superblock.begin = {in.number(), in.number()};
  superblock.end = {in.number(), in.number()};
  superblock.checksum = in.number();
  const auto head = decode_head(in.text());
  if (!head) in.fail(head.error().error);
  superblock.head = head.value_or(SegmentHead{});
  LogIndex last = superblock.head.start.index;
  in.list([&] {
    const LogId run = superblock.term_runs.emplace_back(in.id());
    if (std::exchange(last, run.index) >= run.index) in.fail();
  });
  if (last != superblock.head.last.index) in.fail();
  in.list([&] { superblock.configurations.push_back({in.id(), configuration()}); });
  superblock.side = {configuration(), in.loss(), std::string(in.text())};
  return superblock;
}

}  // namespace

std::string encode_head(const SegmentHead& head, std::uint64_t version) {
  const std::optional<NodeId>& vote = head.hard_state.vote;
  std::string data = fixed_fields(version, head.identity, head.hard_state.term.value, vote.has_value(),
                                  vote.value_or(NodeId{}).value, head.start, head.last, head.configuration.at);
  encode(head.configuration.value, data);
  return data;
}

Expected<SegmentHead> decode_head(std::string_view data) {
  FixedReader in(data);
  const std::uint64_t version = in.number();
  if (in.is_valid() && version != kFormatVersion && version != kAlignedFormatVersion) {
    return failed(errc::unsupported_version, explain_version(version));
  }
  const Identity identity = in.identity();
  const Term term{in.number()};
  const bool has_vote = in.number() != 0;
  const NodeId vote{in.number()};
  SegmentHead head{identity, {term, has_vote ? std::optional(vote) : std::nullopt}, in.id(), in.id(), {in.id(), {}}};
  auto configuration = in.is_valid() ? decode_configuration(Bytes(in.rest())) : in.error();
  if (!configuration)
    return failed_decoding(configuration.error(), "the state at the beginning of the file is invalid");
  head.configuration.value = *std::move(configuration);
  return head;
}

std::string encode_superblock_file(const SuperblockFile& file) {
  std::string bytes;
  FixedWriter out(bytes);
  out.put(std::uint64_t{0}, kSuperblockVersion, file.sequence);
  put_superblock(out, file.current);
  put_superblock(out, file.rebuilt);
  if (file.current) bytes += file.current->appendix;
  base::put_number(bytes.data(), bytes.size() + 8);
  // The checksum comes last, so that a write that finds no space for all bytes leaves no valid superblock.
  out.put(base::digest64(bytes));
  return bytes;
}

std::uint64_t superblock_file_bytes(std::string_view beginning) {
  return FixedReader(beginning).number();
}

Result<SuperblockFile> decode_superblock_file(std::string_view bytes) {
  if (bytes.size() < 24) return errc::corrupt_data;
  const std::string_view covered = bytes.substr(0, bytes.size() - 8);
  if (base::digest64(covered) != base::get_number(bytes, covered.size())) return errc::corrupt_data;
  FixedReader in(covered.substr(8));
  if (in.number() != kSuperblockVersion) return errc::unsupported_version;
  SuperblockFile file{in.number(), take_superblock(in), take_superblock(in)};
  if (!in.is_valid()) return failed_decoding(in.error(), {}).error().error;
  if (file.current) file.current->appendix = in.rest();
  return file;
}

}  // namespace libraft::storage
