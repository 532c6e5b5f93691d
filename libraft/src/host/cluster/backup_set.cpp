#include "host/cluster/backup_set.hpp"

#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "base/to_size.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <string_view>
#include <utility>

namespace libraft::hosting {
namespace {

constexpr std::string_view kSetMagic = "raft-set";
constexpr std::uint64_t kSetFormat = 1;
constexpr std::size_t kFieldBytes = 8;

std::string field_of(std::uint64_t number) {
  std::string bytes(kFieldBytes, '\0');
  base::put_number(bytes.data(), number);
  return bytes;
}

/// A range of a file, which can only be read. `known` has its first bytes, if they were read before.
class FileRange final : public File {
 public:
  struct Range {
    std::uint64_t offset = 0;
    std::uint64_t size = std::numeric_limits<std::uint64_t>::max();
  };

  FileRange(File& file, Range range, std::string known = {}, OnRead on_read = {})
      : file_(file), range_(range), known_(std::move(known)), on_read_(std::move(on_read)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    into = into.first(base::to_size(std::min<std::uint64_t>(into.size(), range_.size - std::min(offset, range_.size))));
    const std::size_t copied =
        offset < known_.size() ? known_.copy(into.data(), into.size(), base::to_size(offset)) : 0;
    if (copied == into.size()) return copied;
    const Result<std::size_t> count = file_.read_at(range_.offset + offset + copied, into.subspan(copied));
    if (count && on_read_) on_read_(*count);
    return count ? Result<std::size_t>(copied + *count) : count;
  }
  Result<std::uint64_t> size() override {
    const Result<std::uint64_t> whole = file_.size();
    return whole ? Result<std::uint64_t>(std::min(range_.size, *whole - std::min(*whole, range_.offset))) : whole;
  }
  std::error_code write_at(std::uint64_t /*offset*/, std::string_view /*bytes*/) override {
    return errc::invalid_argument;
  }
  std::error_code truncate(std::uint64_t /*size*/) override { return errc::invalid_argument; }
  std::error_code sync() override { return errc::invalid_argument; }

 private:
  File& file_;
  const Range range_;
  const std::string known_;
  const OnRead on_read_;
};

class SetReader {
 public:
  explicit SetReader(File& file) : file_(file) {}

  Expected<BackupContents> run() {
    const Expected<std::string> magic = read(kSetMagic.size());
    if (!magic) return std::unexpected(magic.error());
    if (*magic != kSetMagic) {
      FileRange whole(file_, {}, *magic);
      std::string reason;
      const Result<BackupInfo> info = verify_backup(whole, &reason);
      if (!info) return failed(info.error(), reason);
      return BackupContents{{{*info, 0}}, false, info->size};
    }
    const Expected<std::string> head = read(3 * kFieldBytes);
    if (!head) return std::unexpected(head.error());
    if (head->size() < 3 * kFieldBytes) return failed(errc::corrupt_data, "the backup is incomplete");
    if (base::digest64(*magic + head->substr(0, 2 * kFieldBytes)) != base::get_number(*head, 2 * kFieldBytes)) {
      return failed(errc::corrupt_data, "the head of the backup is damaged");
    }
    if (base::get_number(*head, 0) != kSetFormat) {
      return failed(errc::unsupported_version, "a newer release made the backup. Use that release");
    }
    return read_parts(base::get_number(*head, kFieldBytes));
  }

 private:
  Expected<BackupContents> read_parts(std::uint64_t count) {
    BackupContents contents{{}, true, 0};
    while (contents.parts.size() < count) {
      const std::string where = fmt::format("part {} of {}", contents.parts.size() + 1, count);
      const Expected<std::string> size = read(kFieldBytes);
      if (!size) return std::unexpected(size.error());
      if (size->size() < kFieldBytes)
        return failed(errc::corrupt_data, "the backup is incomplete: it ends before " + where);
      FileRange part(file_, {offset_, base::get_number(*size, 0)});
      std::string reason;
      const Result<BackupInfo> info = verify_backup(part, &reason);
      if (!info)
        return failed(info.error() == errc::malformed ? errc::corrupt_data : info.error(),
                      fmt::format("{}: {}", where, reason));
      const bool is_in_order = contents.parts.empty() || contents.parts.back().info.source.group < info->source.group;
      if (!is_in_order || info->size != base::get_number(*size, 0))
        return failed(errc::corrupt_data, where + " is damaged");
      contents.parts.push_back({*info, offset_});
      offset_ += info->size;
    }
    contents.size = offset_;
    const Expected<std::string> more = read(1);
    if (!more) return std::unexpected(more.error());
    return more->empty() ? Expected<BackupContents>(std::move(contents))
                         : failed(errc::corrupt_data, "the backup is too long");
  }

  /// Returns fewer bytes at the end.
  Expected<std::string> read(std::size_t count) {
    std::string bytes(count, '\0');
    const Result<std::size_t> done = file_.read_at(offset_, bytes);
    if (!done) return failed(done.error(), "the backup could not be read: " + done.error().message());
    bytes.resize(*done);
    offset_ += *done;
    return bytes;
  }

  File& file_;
  std::uint64_t offset_ = 0;
};

}  // namespace

std::string head_of_set(std::uint64_t count) {
  std::string head(kSetMagic);
  head += field_of(kSetFormat);
  head += field_of(count);
  head += field_of(base::digest64(head));
  return head;
}

std::string head_of_part(std::uint64_t size) {
  return field_of(size);
}

Expected<BackupContents> verify_backups(File& file, const OnRead& on_read) {
  FileRange whole(file, {}, {}, on_read);
  return SetReader(whole).run();
}

std::string lack_of_backup(const BackupContents& newer, const BackupContents& older) {
  const auto group_of = [](const BackupPart& part) { return part.info.source.group; };
  for (const BackupPart& part : older.parts) {
    const GroupId group = group_of(part);
    const std::string name = group == GroupId{} ? "a cluster" : fmt::format("group {}", group.value);
    const auto successor = std::ranges::lower_bound(newer.parts, group, {}, group_of);
    if (successor == newer.parts.end() || group_of(*successor) != group) return "the data of " + name;
    const SnapshotMeta& before = part.info.snapshot;
    const SnapshotMeta& after = successor->info.snapshot;
    const Incarnation founder = before.configuration.value.founder;  // zero in the oldest formats
    if (part.info.source.cluster != successor->info.source.cluster ||
        (founder != Incarnation{} && founder != after.configuration.value.founder)) {
      return fmt::format("the data of {} with another history", name);
    }
    if (after.last.index < before.last.index)
      return fmt::format("{} up to entry {}, and not only {}", name, before.last.index.value, after.last.index.value);
  }
  return {};
}

std::unique_ptr<File> open_part(File& file, const BackupPart& part, OnRead on_read) {
  return std::make_unique<FileRange>(file, FileRange::Range{part.offset, part.info.size}, "", std::move(on_read));
}

}  // namespace libraft::hosting
