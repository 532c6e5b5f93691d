#include "storage/shared/hint_files.hpp"

#include <fmt/format.h>

#include <charconv>
#include <iterator>

#include "base/digest.hpp"
#include "base/little_endian.hpp"

namespace libraft::shared {
namespace {

constexpr std::uint64_t kSummaryVersion = 1;
/// The version, the segment, the position and the checksum of its last record, and the digest of the file.
constexpr std::size_t kSummaryFootBytes = 40;
constexpr std::uint64_t kSummaryBytesMax = 2u << 30;

std::string summary_name(std::uint64_t segment) {
  return fmt::format("{:016}.summary", segment);
}

std::string foot_of(const Summary& summary) {
  std::string foot(kSummaryFootBytes, '\0');
  std::size_t at = 0;
  for (const std::uint64_t number : {kSummaryVersion, summary.segment, summary.last_record, summary.checksum}) {
    base::put_number(foot.data() + std::exchange(at, at + 8), number);
  }
  base::put_number(foot.data() + at, base::digest64(summary.items, base::digest64({foot.data(), at})));
  return foot;
}

}  // namespace

void Summaries::survey() {
  const auto names = files_.list(folder_);
  if (!names) return;  // the replay reports it
  for (const std::string& name : *names) {
    std::uint64_t segment = 0;
    std::from_chars(name.data(), name.data() + name.size(), segment);
    if (name == summary_name(segment)) stored_.insert(segment);
  }
}

std::optional<Summary> Summaries::read(std::uint64_t segment) const {
  if (!is_allowed_ || !stored_.contains(segment)) return std::nullopt;
  auto bytes = read_file(files_, path(segment), kSummaryBytesMax);
  if (!bytes || bytes->size() < kSummaryFootBytes) return std::nullopt;
  const std::string foot = bytes->substr(bytes->size() - kSummaryFootBytes);
  bytes->resize(bytes->size() - kSummaryFootBytes);
  Summary summary{segment, base::get_number(foot, 16), base::get_number(foot, 24), *std::move(bytes)};
  if (foot_of(summary) != foot) return std::nullopt;
  return summary;
}

/// If a removal fails or is not durable, the next start removes the file.
void Summaries::keep_only(std::uint64_t first, std::uint64_t end) {
  for (auto segment = stored_.begin(); segment != stored_.end();) {
    const bool is_kept = is_allowed_ && *segment >= first && *segment < end;
    if (!is_kept) static_cast<void>(files_.remove(path(*segment)));
    segment = is_kept ? std::next(segment) : stored_.erase(segment);
  }
}

void Summaries::write(const Summary& summary) {
  const auto file = files_.open(path(summary.segment), OpenMode::create_or_truncate);
  if (!file) return;
  stored_.insert(summary.segment);
  if (!(*file)->write_at(0, summary.items) && !(*file)->write_at(summary.items.size(), foot_of(summary))) return;
  static_cast<void>(files_.remove(path(summary.segment)));  // the disk may be short of space
}

std::string Summaries::path(std::uint64_t segment) const {
  return folder_ + "/" + summary_name(segment);
}

}  // namespace libraft::shared
