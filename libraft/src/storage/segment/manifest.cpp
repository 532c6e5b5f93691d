#include "storage/segment/manifest.hpp"

#include <libraft/codec.hpp>

#include "base/digest.hpp"
#include "storage/segment/fields.hpp"

namespace libraft::storage {
namespace {

constexpr std::uint64_t kManifestVersion = 1;

std::string encoded_configuration(const Configuration& configuration) {
  std::string bytes;
  encode(configuration, bytes);
  return bytes;
}

void put_manifest(FixedWriter& out, const std::optional<Manifest>& manifest) {
  out.put(manifest.has_value());
  if (!manifest) return;
  out.put(manifest->begin.segment, manifest->begin.offset, manifest->end.segment, manifest->end.offset);
  out.put(manifest->checksum, encode_head(manifest->head), manifest->term_runs.size());
  for (const LogId& run : manifest->term_runs) out.put(run);
  out.put(manifest->configurations.size());
  for (const ConfigurationAt& each : manifest->configurations) out.put(each.at, encoded_configuration(each.value));
  out.put(encoded_configuration(manifest->side.genesis), manifest->side.loss, manifest->side.memo);
}

std::optional<Manifest> take_manifest(FixedReader& in) {
  const auto checked = [&in]<class Value>(Result<Value>&& decoded) {
    if (!decoded) in.fail(decoded.error());
    return decoded ? *std::move(decoded) : Value{};
  };
  const auto configuration = [&] { return checked(decode_configuration(Bytes(in.text()))); };
  if (in.number() == 0) return std::nullopt;
  Manifest manifest;
  manifest.begin = {in.number(), in.number()};
  manifest.end = {in.number(), in.number()};
  manifest.checksum = in.number();
  manifest.head = checked(decode_head(in.text()));
  LogIndex last = manifest.head.start.index;
  in.list([&] {
    const LogId run = manifest.term_runs.emplace_back(in.id());
    if (std::exchange(last, run.index) >= run.index) in.fail();
  });
  if (last != manifest.head.last.index) in.fail();
  in.list([&] { manifest.configurations.push_back({in.id(), configuration()}); });
  manifest.side = {configuration(), in.loss(), std::string(in.text())};
  return manifest;
}

}  // namespace

std::string encode_head(const SegmentHead& head, Layout layout) {
  const std::optional<NodeId>& vote = head.hard_state.vote;
  std::string data = fixed_fields(layout == Layout::aligned ? kAlignedFormatVersion : kFormatVersion, head.identity,
                                  head.hard_state.term.value, vote.has_value(), vote.value_or(NodeId{}).value,
                                  head.start, head.last, head.configuration.at);
  encode(head.configuration.value, data);
  return data;
}

Outcome<SegmentHead> decode_head(std::string_view data) {
  FixedReader in(data);
  const std::uint64_t version = in.number();
  if (in.is_valid() && version != kFormatVersion && version != kAlignedFormatVersion) {
    return Fault{errc::unsupported_version, explain_version(version)};
  }
  const Identity identity = in.identity();
  const Term term{in.number()};
  const bool has_vote = in.number() != 0;
  const NodeId vote{in.number()};
  SegmentHead head{identity, {term, has_vote ? std::optional(vote) : std::nullopt}, in.id(), in.id(), {in.id(), {}}};
  auto configuration = in.is_valid() ? decode_configuration(Bytes(in.rest())) : in.error();
  if (!configuration) return decoding_fault(configuration.error(), "the state at the beginning of the file is invalid");
  head.configuration.value = *std::move(configuration);
  return head;
}

std::string encode_manifest_file(const ManifestFile& file) {
  std::string bytes;
  FixedWriter out(bytes);
  out.put(std::uint64_t{0}, kManifestVersion, file.sequence);
  put_manifest(out, file.current);
  put_manifest(out, file.rebuilt);
  if (file.current) bytes += file.current->appendix;
  base::put_number(bytes.data(), bytes.size() + 8);
  // The checksum comes last, so that a write that finds no space for all bytes leaves no valid manifest.
  out.put(base::digest64(bytes));
  return bytes;
}

std::uint64_t manifest_file_bytes(std::string_view beginning) {
  return FixedReader(beginning).number();
}

Result<ManifestFile> decode_manifest_file(std::string_view bytes) {
  if (bytes.size() < 24) return errc::corrupt_data;
  const std::string_view covered = bytes.substr(0, bytes.size() - 8);
  if (base::digest64(covered) != base::get_number(bytes, covered.size())) return errc::corrupt_data;
  FixedReader in(covered.substr(8));
  if (in.number() != kManifestVersion) return errc::unsupported_version;
  ManifestFile file{in.number(), take_manifest(in), take_manifest(in)};
  if (!in.is_valid()) return decoding_fault(in.error(), {}).error;
  if (file.current) file.current->appendix = in.rest();
  return file;
}

}  // namespace libraft::storage
