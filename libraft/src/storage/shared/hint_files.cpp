#include "storage/shared/hint_files.hpp"

#include <fmt/format.h>

#include <charconv>
#include <iterator>

#include "base/digest.hpp"
#include "storage/segment/fields.hpp"

namespace libraft::storage::shared {
namespace {

constexpr std::uint64_t kHintsVersion = 1;
/// The version, the segment, the position and the checksum of its last record, and the digest of the file.
constexpr std::size_t kHintsFootBytes = 40;
constexpr std::uint64_t kHintsBytesMax = 2u << 30;

std::string hints_name(std::uint64_t segment) {
  return fmt::format("{:016}.summary", segment);
}

std::string foot_of(const Hints& hints) {
  const std::string numbers = fixed_fields(kHintsVersion, hints.segment, hints.last_record, hints.checksum);
  return numbers + fixed_fields(base::digest64(hints.items, base::digest64(numbers)));
}

}  // namespace

void HintFiles::survey() {
  const auto names = directory_.list();
  if (!names) return;  // the replay reports it
  for (const std::string& name : *names) {
    std::uint64_t segment = 0;
    std::from_chars(name.data(), name.data() + name.size(), segment);
    if (name == hints_name(segment)) stored_.insert(segment);
  }
}

std::optional<Hints> HintFiles::read(std::uint64_t segment) const {
  if (!is_allowed_ || !stored_.contains(segment)) return std::nullopt;
  auto bytes = read_file(directory_.files(), directory_.path(hints_name(segment)), kHintsBytesMax);
  if (!bytes || bytes->size() < kHintsFootBytes) return std::nullopt;
  const std::string foot = bytes->substr(bytes->size() - kHintsFootBytes);
  bytes->resize(bytes->size() - kHintsFootBytes);
  Hints hints{segment, base::get_number(foot, 16), base::get_number(foot, 24), *std::move(bytes)};
  if (foot_of(hints) != foot) return std::nullopt;
  return hints;
}

/// If a removal fails or is not durable, the next start removes the file.
void HintFiles::keep_only(std::uint64_t first, std::uint64_t end) {
  for (auto segment = stored_.begin(); segment != stored_.end();) {
    const bool is_kept = is_allowed_ && *segment >= first && *segment < end;
    if (!is_kept) directory_.discard(hints_name(*segment));
    segment = is_kept ? std::next(segment) : stored_.erase(segment);
  }
}

void HintFiles::write(const Hints& hints) {
  const auto file = directory_.files().open(directory_.path(hints_name(hints.segment)), OpenMode::create_or_truncate);
  if (!file) return;
  stored_.insert(hints.segment);
  if (!(*file)->write_at(0, hints.items) && !(*file)->write_at(hints.items.size(), foot_of(hints))) return;
  directory_.discard(hints_name(hints.segment));  // the disk may be short of space
}

}  // namespace libraft::storage::shared
