#include "storage/segment/snapshot_format.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <algorithm>

#include "base/to_size.hpp"
#include "storage/segment/fields.hpp"

namespace libraft::storage {
namespace {

/// Behind the description: the version, the cluster, the group, the size of the description, and a checksum.
constexpr std::size_t kTrailerNumbersBytes = 40;
constexpr std::size_t kDescriptionBytesMax = 16u << 20;

Expected<SnapshotMeta> read_trailer(InputFile& file, const Identity& identity) {
  const auto damaged = failed(errc::corrupt_data, "the description at the end is damaged");
  if (file.size < kTrailerNumbersBytes) return damaged;
  const std::uint64_t numbers_at = file.size - kTrailerNumbersBytes;
  std::string numbers(kTrailerNumbersBytes, '\0');
  if (const auto got = file.read_at(numbers_at, numbers); !got) return failed(got.error(), got.error().message());
  const std::uint64_t bytes = base::get_number(numbers, 24);
  if (bytes > kDescriptionBytesMax || bytes > numbers_at) return damaged;
  std::string description(base::to_size(bytes), '\0');
  const std::uint64_t data_bytes = numbers_at - bytes;
  if (const auto got = file.read_at(data_bytes, description); !got) return failed(got.error(), got.error().message());
  if (base::digest64(description + numbers.substr(0, 32)) != base::get_number(numbers, 32)) return damaged;
  if (const std::uint64_t version = base::get_number(numbers, 0); version != kFormatVersion) {
    return failed(errc::unsupported_version, explain_version(version));
  }
  if (base::get_number(numbers, 8) != identity.cluster.value || base::get_number(numbers, 16) != identity.group.value) {
    return failed(errc::identity_mismatch, "the snapshot belongs to another cluster or group than the log");
  }
  auto meta = decode_snapshot_meta(Bytes(std::move(description)));
  if (!meta || meta->size != data_bytes) return failed_decoding(meta.error(), damaged.error().reason);
  return *std::move(meta);
}

}  // namespace

std::string encode_trailer(const Identity& identity, const SnapshotMeta& meta) {
  std::string out;
  encode(meta, out);
  FixedWriter(out).put(kFormatVersion, identity.cluster.value, identity.group.value, out.size());
  FixedWriter(out).put(base::digest64(out));
  return out;
}

Expected<SnapshotFile> open_snapshot(const Directory& directory, std::string_view name, const Identity& identity,
                                     Access access) {
  auto input = directory.open(name, access);
  if (!input) return failed_read(directory.path(name), input.error());
  auto meta = read_trailer(*input, identity);
  if (!meta) return failed(as_damage(error_of(meta)), directory.path(name) + ": " + reason_of(meta));
  return SnapshotFile{directory.path(name), *std::move(input), *std::move(meta)};
}

Expected<SnapshotFile> load_snapshot(const Directory& directory, std::string_view name, const Identity& identity,
                                     Opening opening) {
  const Access access = opening == Opening::whole_on_device ? Access::device : Access::cached;
  auto file = open_snapshot(directory, name, identity, access);
  if (file && opening != Opening::lazy) LIBRAFT_TRY(file->verify(file->meta.size));
  return file;
}

Expected<> SnapshotFile::verify(std::uint64_t bytes) {
  std::string block;
  std::error_code error;
  for (const std::uint64_t end = verified + std::min(bytes, meta.size - verified); verified < end && !error;) {
    block.resize(base::to_size(std::min<std::uint64_t>(1u << 20, end - verified)));
    error = input.read_exactly(verified, block);
    digest.update(block);
    verified += block.size();
  }
  if (error && error != errc::corrupt_data) return failed_read(path, error);
  if (!error && (verified < meta.size || digest.value() == meta.digest)) return {};
  return failed(errc::corrupt_data, path + ": the data does not match its digest");
}

Result<std::size_t> read_snapshot(InputFile& input, const SnapshotMeta& meta, std::uint64_t offset,
                                  std::span<char> into) {
  if (offset >= meta.size) return std::size_t{0};
  into = into.first(base::to_size(std::min<std::uint64_t>(into.size(), meta.size - offset)));
  if (const auto error = input.read_exactly(offset, into)) return as_damage(error);
  return into.size();
}

std::string snapshot_problem(const std::string& path, const std::optional<SnapshotMeta>& snapshot, const LogId& start) {
  const LogId covered = snapshot ? snapshot->last : LogId{};
  if (covered.index > start.index || covered == start) return {};
  if (!snapshot) {
    return fmt::format("{}: the file is missing, but the log starts after entry {}", path, start.index.value);
  }
  return fmt::format("{}: the snapshot covers entries up to {} (term {}), but the log starts after entry {} (term {})",
                     path, covered.index.value, covered.term.value, start.index.value, start.term.value);
}

}  // namespace libraft::storage
