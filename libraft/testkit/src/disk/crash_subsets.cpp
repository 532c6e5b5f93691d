#include "disk/crash_subsets.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/to_size.hpp"
#include "disk/fault_disk.hpp"

namespace libraft::testkit {
namespace {

using Visit = std::function<void(const std::vector<bool>& kept)>;

void visit_all(std::size_t count, const Visit& visit) {
  std::vector<bool> kept(count);
  for (std::uint64_t subset = 0; subset < std::uint64_t{1} << count; ++subset) {
    for (std::size_t i = 0; i < count; ++i) kept[i] = (subset >> i & 1) != 0;
    visit(kept);
  }
}

/// Visits the subsets in which one or two changes differ from the others: only they are kept if `alone`, else only they
/// are lost.
void visit_pairs(std::size_t count, bool alone, const Visit& visit) {
  std::vector<bool> kept(count, !alone);
  for (std::size_t first = 0; first < count; ++first) {
    kept[first] = alone;
    visit(kept);
    for (std::size_t second = first + 1; second < count; ++second) {
      kept[second] = alone;
      visit(kept);
      kept[second] = !alone;
    }
    kept[first] = !alone;
  }
}

void visit_prefixes(std::size_t count, const Visit& visit) {
  std::vector<bool> kept(count);
  visit(kept);
  for (std::size_t i = 0; i < count; ++i) {
    kept[i] = true;
    visit(kept);
  }
}

void visit_drawn(std::size_t count, std::size_t drawn, const Visit& visit) {
  DiskRandom random(count);
  std::vector<bool> kept(count);
  for (std::size_t i = 0; i < drawn; ++i) {
    const std::uint64_t odds = 1 + random.below(15);  // out of 16
    for (std::size_t bit = 0; bit < count; ++bit) kept[bit] = random.below(16) < odds;
    visit(kept);
  }
}

const char* text_of(PendingChange::Kind kind) {
  switch (kind) {
    case PendingChange::Kind::sector:
      return "sector of ";
    case PendingChange::Kind::growth:
      return "growth of ";
    case PendingChange::Kind::truncation:
      return "truncation of ";
    case PendingChange::Kind::name:
      return "name of ";
  }
  return "";
}

}  // namespace

bool for_each_subset(std::size_t count, const SubsetBounds& bounds, const Visit& visit) {
  if (count <= std::min<std::size_t>(bounds.all_max, 30)) {
    visit_all(count, visit);
    return true;
  }
  visit_prefixes(count, visit);
  visit_pairs(count, true, visit);
  visit_pairs(count, false, visit);
  visit_drawn(count, bounds.drawn, visit);
  return false;
}

std::string subset_text(const std::vector<PendingChange>& pending, const std::vector<bool>& kept) {
  std::string text;
  std::size_t count = 0;
  for (std::size_t i = 0; i < pending.size() && i < kept.size(); ++i) {
    if (!kept[i]) continue;
    ++count;
    text += (text.empty() ? "" : ", ") + std::string(text_of(pending[i].kind)) + pending[i].path;
  }
  if (count == 0) return "nothing of " + std::to_string(pending.size());
  return std::to_string(count) + " of " + std::to_string(pending.size()) + " (" + text + ")";
}

SectorChanges::SectorChanges(const std::vector<PendingChange>& pending, std::size_t sector_bytes)
    : sector_bytes_(sector_bytes) {
  for (PendingChange change : pending) {
    const bool is_part = sector_bytes != 0 && change.kind == PendingChange::Kind::sector;
    if (is_part) change.offset -= change.offset % sector_bytes;
    const bool continues = is_part && !changes_.empty() && changes_.back().kind == change.kind &&
                           changes_.back().path == change.path && changes_.back().offset == change.offset;
    if (!continues) changes_.push_back(std::move(change));
    owners_.push_back(changes_.size() - 1);
  }
}

std::vector<bool> SectorChanges::spread(const std::vector<bool>& kept) const {
  std::vector<bool> flags(owners_.size());
  for (std::size_t i = 0; i < owners_.size(); ++i) flags[i] = kept[owners_[i]];
  return flags;
}

void SectorChanges::garble(FaultFileSystem& disk, const PendingChange& sector) const {
  const std::uint64_t size = disk.contents(sector.path).value_or("").size();
  if (sector.offset >= size) return;
  disk.overwrite(sector.path, sector.offset,
                 std::string(base::to_size(std::min<std::uint64_t>(sector_bytes_, size - sector.offset)), '\xa5'));
}

}  // namespace libraft::testkit
