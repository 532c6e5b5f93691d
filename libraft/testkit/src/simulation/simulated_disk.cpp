#include "simulation/simulated_disk.hpp"

#include "storage/quota_tracker.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace libraft::testkit {
namespace {

// Purposes of random streams. The others are in simulated_runtime.cpp and simulated_network.cpp.
constexpr std::uint64_t kCrash = 21;
constexpr std::uint64_t kFlip = 22;

constexpr std::uint64_t kWindowBytes = 96;
constexpr std::uint64_t kDiskSectorBytes = 512;

/// Returns false if most bytes are equal, as in padding. Such a piece may exist several times.
bool is_telling(std::string_view piece) {
  std::array<std::size_t, 256> counts{};
  for (const char byte : piece) ++counts[static_cast<unsigned char>(byte)];
  return *std::max_element(counts.begin(), counts.end()) <= piece.size() - piece.size() / 8;
}

}  // namespace

std::shared_ptr<FileSystem> with_quota_tracker(FileSystem& files) {
  return std::make_shared<storage::QuotaTracker>(std::shared_ptr<FileSystem>(std::shared_ptr<void>(), &files),
                                                 storage::QuotaProbes{.trusted_bytes = 256u << 10, .pause_max = 2});
}

SimulatedDisk::SimulatedDisk(std::uint64_t seed, NodeId node)
    : crash_(seed, kCrash, node.value), damage_(seed, kFlip, node.value) {}

SimulatedDisk::Loss SimulatedDisk::crash(Unsynced unsynced) {
  may_lose_power_ = false;
  const std::vector<PendingChange> pending = files_.pending();
  const std::vector<bool> kept = draw_kept(pending, unsynced);
  interrupted_.clear();
  for (const PendingChange& change : pending) {
    if (change.kind == PendingChange::Kind::sector)
      interrupted_.push_back({change.path, change.offset, kDiskSectorBytes});
  }
  Loss loss;
  loss.pending = pending.size();
  if (!is_damaged() && std::find(kept.begin(), kept.end(), false) == kept.end()) {
    // Only the process died. Unsynced changes stay in the cache of the system, and a later power failure may lose them.
    // If a bit is flipped, they become durable instead, so that the bit can be found.
    files_.kill();
    return loss;
  }
  files_.crash_keeping(kept);
  const auto is_name = [&](std::size_t i) { return pending[i].kind == PendingChange::Kind::name; };
  for (std::size_t i = 0; i < pending.size(); ++i) {
    if (kept[i]) continue;
    ++loss.lost;
    // The sectors of one write are neighbours in the list.
    const auto is_kept_part = [&](std::size_t j) {
      return j < kept.size() && kept[j] && !is_name(j) && pending[j].path == pending[i].path;
    };
    const bool is_torn = is_kept_part(i + 1) || (i > 0 && is_kept_part(i - 1));
    (is_name(i) ? loss.name : is_torn ? loss.torn : loss.write) = true;
  }
  return loss;
}

/// Each crash draws its own odds, so that some crashes lose nearly everything and others nearly nothing. Half of the
/// crashes lose the newest writes, like a journal. The other half loses any writes, like a write-back cache.
std::vector<bool> SimulatedDisk::draw_kept(const std::vector<PendingChange>& pending, Unsynced unsynced) {
  constexpr std::array<std::uint64_t, 6> kOdds{0, 2, 8, 8, 14, 16};
  const std::uint64_t drawn = kOdds[crash_.below(kOdds.size())];
  const bool is_in_order = crash_.below(2) == 0;
  RandomStream subset(crash_.draw());  // one draw, independent of the number of changes
  const std::uint64_t odds = unsynced == Unsynced::lost ? 0 : unsynced == Unsynced::kept ? 16 : drawn;
  std::vector<bool> kept;
  const std::string* cut = nullptr;  // all later changes of this file are lost
  for (const PendingChange& change : pending) {
    const bool is_cut = is_in_order && cut != nullptr && *cut == change.path;
    const bool is_kept = !is_cut && subset.below(16) < odds;
    if (!is_kept) cut = &change.path;
    kept.push_back(is_kept);
  }
  return kept;
}

void SimulatedDisk::fail_next(FileCall kind, std::error_code error, std::uint64_t skip) {
  may_fail_ = has_had_fault_ = true;
  files_.fail_next(kind, error, skip);
}

void SimulatedDisk::forget_faults() {
  may_fail_ = false;
  files_.clear_faults();
}

void SimulatedDisk::power_off_at(std::uint64_t calls) {
  may_lose_power_ = true;
  files_.power_off_at(files_.calls() + std::max<std::uint64_t>(calls, 1));
}

void SimulatedDisk::power_off_after(FileCall kind, std::uint64_t calls) {
  may_lose_power_ = true;
  files_.power_off_after(kind, std::max<std::uint64_t>(calls, 1));
}

void SimulatedDisk::fill(std::uint64_t bytes_left) {
  files_.set_bytes_max(files_.bytes_used() + bytes_left);
  is_full_ = has_had_fault_ = true;
}

void SimulatedDisk::fill_quota(std::uint64_t bytes_left) {
  fill(bytes_left);
  files_.set_quota(files_.bytes_used() + bytes_left);
}

bool SimulatedDisk::free() {
  files_.set_bytes_max(FaultFileSystem::kUnlimited);
  return std::exchange(is_full_, false);
}

std::string SimulatedDisk::damage(const DiskRange& range) {
  if (!files_.pending().empty()) return {};  // the bit would exist in the durable and in the current contents
  const std::optional<std::string> contents = files_.durable_contents(range.path);
  if (!contents || range.offset >= contents->size()) return {};
  const std::uint64_t range_end = std::min<std::uint64_t>(range.offset + range.size, contents->size());
  const std::uint64_t at = range.offset + damage_.below(range_end - range.offset);
  std::string after = *contents;
  after[at] = static_cast<char>(static_cast<unsigned char>(after[at]) ^ (1u << damage_.below(8)));
  const std::uint64_t begin = at - std::min(at, kWindowBytes / 2);
  // The storage may later write to the zeros at the end of the file, which is space that it has reserved.
  const std::uint64_t end = std::max<std::uint64_t>(range_end, contents->find_last_not_of('\0') + 1);
  const auto window_from = [&](std::uint64_t from) {
    const std::uint64_t length = std::min(kWindowBytes, end - from);
    return Window{contents->substr(from, length), after.substr(from, length)};
  };
  std::vector<Window> windows{window_from(begin)};
  // The storage may drop the data before the bit, except near the end of the file.
  if (end - at >= kWindowBytes / 2) windows.push_back(window_from(at));
  const auto is_lost_in_padding = [](const Window& window) { return !is_telling(window.is); };
  if (std::any_of(windows.begin(), windows.end(), is_lost_in_padding)) return {};
  files_.overwrite(range.path, at, std::string_view(after).substr(at, 1));
  files_.watch(range.path, at);
  is_flip_older_ = false;
  flip_ = std::move(windows);
  flip_begin_ = begin;
  flip_stays_ = std::min<std::size_t>(range_end - begin, flip_.front().is.size());
  return range.path + " at byte " + std::to_string(at);
}

void SimulatedDisk::mend() {
  const auto place = find_flip();
  if (!place && files_.watched_was_read()) return;  // the storage copied the bit to an unknown place
  if (place && place->is_copy) {
    files_.overwrite(place->path, place->offset, place->was);
  } else if (place) {
    files_.overwrite_watched(place->offset, place->was);
  }
  flip_.clear();
}

bool SimulatedDisk::has_overlooked_damage() {
  if (!is_flip_older_) return false;
  if (find_flip()) return true;
  flip_.clear();
  return false;
}

/// Looks at the original place first. If the storage has read the bit, it may have copied it to another place, so all
/// files are searched. This assumes that the storage never overwrites other data in place.
std::optional<SimulatedDisk::Place> SimulatedDisk::find_flip() const {
  if (const auto path = files_.watched_path(); path && !flip_.empty()) {
    const auto contents = files_.durable_contents(*path);
    const Window& around = flip_.front();
    const bool is_there = contents && contents->size() >= flip_begin_ &&
                          std::string_view(*contents).substr(flip_begin_).starts_with(around.is.substr(0, flip_stays_));
    if (is_there) return Place{*path, flip_begin_, around.was.substr(0, flip_stays_), false};
  }
  if (!files_.watched_was_read()) return std::nullopt;
  for (const Window& window : flip_) {
    for (const std::string& path : files_.paths()) {
      const auto contents = files_.durable_contents(path);
      const auto at = contents ? contents->find(window.is) : std::string::npos;
      if (at != std::string::npos) return Place{path, at, window.was, true};
    }
  }
  return std::nullopt;
}

}  // namespace libraft::testkit
