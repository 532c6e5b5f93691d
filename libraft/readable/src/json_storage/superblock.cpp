#include "json_storage/superblock.hpp"

#include "json/hex.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::readable::storage {
namespace {

constexpr std::uint64_t kSuperblockFormat = 4;
/// Far more than a memo with JSON escapes.
constexpr std::uint64_t kSuperblockBytesMax = 1u << 20u;

struct SuperblockCopy {
  std::uint64_t sequence = 0;
  Superblock superblock;
};

std::string superblock_text(std::uint64_t sequence, const Superblock& superblock, const NodeNames& names) {
  const auto vote = superblock.hard_state.vote;
  json::Writer out(json::Style::pretty);
  out.begin_object().member("format", kSuperblockFormat);
  write_identity(out, superblock.identity, names);
  out.member("sequence", sequence)
      .member("currentTerm", superblock.hard_state.term.value)
      .member("votedForId", vote ? to_hex(vote->value) : std::string{})
      .member("batch", superblock.extent.batch)
      .member("logBytes", superblock.extent.bytes)
      .member("lastIndex", superblock.last.index.value)
      .member("lastTerm", superblock.last.term.value)
      .member("lostIndex", superblock.lost.index.value)
      .member("lostTerm", superblock.lost.term.value);
  if (superblock.suspected_batch) out.member("suspectedBatch", *superblock.suspected_batch);
  out.bytes("memo", superblock.memo);
  return sealed_text(out.end_object().take().value());
}

/// Returns errc::corrupt_data for a damaged copy.
Result<SuperblockCopy> read_superblock_copy(FileSystem& files, const std::string& path, std::string& why) {
  const auto text = read_file(files, path, kSuperblockBytesMax);
  if (!text && text.error() != errc::message_too_large) return text.error();
  if (!text || !is_sealed_text(*text)) return errc::corrupt_data;
  const auto value = json::parse(*text, why);
  if (!value) return errc::corrupt_data;
  json::Fields from(*value, why);
  if (const auto format = read_format(from, why); !format) return format.error();
  SuperblockCopy copy;
  Superblock& superblock = copy.superblock;
  superblock.identity = read_identity(from);
  copy.sequence = from.u64("sequence");
  superblock.hard_state.term = Term{from.u64("currentTerm")};
  if (!from.string("votedForId").empty()) superblock.hard_state.vote = NodeId{from.hex("votedForId")};
  superblock.extent = {from.u64("batch"), from.u64("logBytes")};
  superblock.last = {LogIndex{from.u64("lastIndex")}, Term{from.u64("lastTerm")}};
  superblock.lost = {LogIndex{from.u64("lostIndex")}, Term{from.u64("lostTerm")}};
  if (from.has("suspectedBatch")) superblock.suspected_batch = from.u64("suspectedBatch");
  superblock.memo = from.bytes("memo");
  if (!from.ok()) return errc::corrupt_data;
  return copy;
}

std::error_code write_synced(FileSystem& files, const std::string& path, std::string_view text) {
  const auto file = files.open(path, OpenMode::create_or_truncate);
  if (!file) return file.error();
  if (const auto error = (*file)->write_at(0, text)) return error;
  return (*file)->sync();
}

}  // namespace

// --- Opening ---------------------------------------------------------------------------------------------------------

std::error_code SuperblockKeeper::read(const Identity& identity, std::string& why) {
  std::vector<SuperblockCopy> copies;
  bool is_damaged = false;
  for (const std::string_view name : kSuperblockNames) {
    const auto exists = files_.exists(path(name));
    if (!exists) return exists.error();
    if (!*exists) continue;
    std::string what;
    auto copy = read_superblock_copy(files_, path(name), what);
    if (copy.error() == errc::corrupt_data) {
      is_damaged = true;
    } else if (!copy) {
      why = std::move(what);
      return copy.error();
    } else if (copy->superblock.identity == identity) {  // an older release may have formatted the folder anew
      copies.push_back(*std::move(copy));
    }
  }
  now_.identity = identity;
  if (copies.empty()) {
    if (is_damaged) why = fmt::format("neither this file nor {} is intact", kSuperblockNames[1]);
    return is_damaged ? errc::corrupt_data : std::error_code{};
  }
  lacks_copy_ = copies.size() == 1 || copies.front().sequence != copies.back().sequence;
  const SuperblockCopy& newest = copies.front().sequence >= copies.back().sequence ? copies.front() : copies.back();
  sequence_ = newest.sequence;
  now_ = stored_ = newest.superblock;
  return {};
}

std::error_code SuperblockKeeper::judge(const LogScan& scan) {
  const bool is_short = scan.batch < stored_.extent.batch || !scan.has_header;
  // If the file has not grown since the superblock, the superblock knows all that the damage has destroyed.
  const bool is_torn = scan.torn_tail && !(is_short && scan.file_size <= stored_.extent.bytes);
  // A log without a header is that of a new node, or has lost batches of which not even the size is left.
  const bool is_suspected = scan.has_header ? is_torn : stored_.last != LogId{};
  if (is_short) now_.lost = std::max(now_.lost, stored_.last);
  if (now_.suspected_batch < scan.batch) now_.suspected_batch.reset();
  if (!is_suspected) return {};
  // The extent stays as it is, because the last batch may not be durable yet.
  now_.suspected_batch = scan.batch;
  return record();
}

void SuperblockKeeper::follow(RecoveredState& state, const LogExtent& extent) {
  runs_ = {state.start};
  runs_.insert(runs_.end(), state.term_runs.begin(), state.term_runs.end());
  now_.hard_state = state.hard_state;
  on_written({}, extent);
  is_busy_ = false;
  state.loss = {now_.lost, now_.suspected_batch.has_value()};
  state.memo = now_.memo;
}

// --- Following the log -----------------------------------------------------------------------------------------------

void SuperblockKeeper::on_written(const WriteBatch& batch, const LogExtent& extent) {
  is_busy_ = true;
  if (batch.hard_state) now_.hard_state = *batch.hard_state;
  if (batch.truncate_from) cut_runs(*batch.truncate_from);
  if (batch.new_start) {
    std::erase_if(runs_, [&batch](const LogId& run) { return run.index <= batch.new_start->index; });
    runs_.insert(runs_.begin(), *batch.new_start);
  }
  for (const Entry& entry : batch.entries) {
    if (runs_.size() > 1 && runs_.back().term == entry.id.term) runs_.pop_back();
    runs_.push_back(entry.id);
  }
  now_.extent = extent;
  now_.last = runs_.back();
  if (now_.last >= now_.lost) now_.lost = {};
  if (now_.suspected_batch) now_.suspected_batch = extent.batch;
  if (!batch.entries.empty()) now_.suspected_batch.reset();
}

void SuperblockKeeper::cut_runs(LogIndex from) {
  while (runs_.size() > 1 && runs_[runs_.size() - 2].index >= previous(from)) runs_.pop_back();
  runs_.back().index = std::min(runs_.back().index, previous(from));
}

// --- Writing ---------------------------------------------------------------------------------------------------------

std::error_code SuperblockKeeper::record() {
  return now_ == stored_ && !lacks_copy_ ? std::error_code{} : store(now_);
}

std::error_code SuperblockKeeper::record_memo(std::string_view memo) {
  Superblock superblock = now_;
  superblock.memo = memo;
  if (const auto error = store(superblock)) return error;
  now_ = std::move(superblock);
  return {};
}

std::error_code SuperblockKeeper::store(const Superblock& superblock) {
  const std::string text = superblock_text(sequence_ + 1, superblock, names_);
  const auto temporary = [this](std::string_view name) { return path(name) + std::string(kTemporarySuffix); };
  std::error_code error = write_synced(files_, temporary(kSuperblockNames[0]), text);
  if (!error) error = write_synced(files_, temporary(kSuperblockNames[1]), text);
  if (!error) error = files_.rename(temporary(kSuperblockNames[0]), path(kSuperblockNames[0]));
  if (error) {
    // Frees the space. If a removal fails, the next start removes the file.
    for (const std::string_view name : kSuperblockNames) (void)files_.remove(temporary(name));
    return error;
  }
  error = files_.rename(temporary(kSuperblockNames[1]), path(kSuperblockNames[1]));
  if (!error) error = files_.sync_directory(directory_);
  if (error) return error == errc::no_space ? make_error_code(errc::io_error) : error;  // a copy was replaced
  ++sequence_;
  stored_ = superblock;
  lacks_copy_ = false;
  return {};
}

}  // namespace libraft::readable::storage
