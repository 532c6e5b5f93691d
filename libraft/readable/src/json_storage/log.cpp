#include "json_storage/log.hpp"

#include "base/to_size.hpp"
#include "json_storage/lines.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <utility>

namespace libraft::readable::storage {
namespace {

using libraft::storage::EntryMarks;

constexpr std::size_t kCopyBytes = 1u << 20u;
/// See FileSystem::block_bytes.
constexpr std::uint64_t kPageBytesMin = 4u << 10u;
constexpr std::uint64_t kPageBytesMax = 64u << 10u;

/// Turns errc::no_space into errc::io_error. Callers may take errc::no_space as a promise that nothing has changed, so
/// use this function where that is not certain.
std::error_code final_error(std::error_code error) {
  return error == errc::no_space ? make_error_code(errc::io_error) : error;
}

std::error_code copy_bytes(File& from, std::uint64_t offset, std::uint64_t count, File& to, std::uint64_t at) {
  std::string block;
  while (count > 0) {
    block.resize(base::to_size(std::min<std::uint64_t>(kCopyBytes, count)));
    const auto got = from.read_at(offset, std::span<char>(block));
    if (!got) return got.error();
    if (*got != block.size()) return errc::io_error;
    if (const auto error = to.write_at(at, block)) return error;
    offset += block.size();
    at += block.size();
    count -= block.size();
  }
  return {};
}

/// `runs` has the last entry of each term. Removes those up to `base`, the last compacted entry.
std::vector<LogId> runs_behind(std::vector<LogId> runs, const LogId& base) {
  runs.erase(runs.begin(),
             std::find_if(runs.begin(), runs.end(), [&base](const LogId& run) { return run.index > base.index; }));
  return runs;
}

Term term_at(const LogScan& scan, LogIndex index) {
  if (index == scan.header.base.index) return scan.header.base.term;
  const auto run = std::find_if(scan.term_runs.begin(), scan.term_runs.end(),
                                [index](const LogId& each) { return each.index >= index; });
  return run == scan.term_runs.end() ? Term{} : run->term;
}

}  // namespace

// --- Opening -------------------------------------------------------------------------------------------------------

LogFile::LogFile(FileSystem& files, std::string directory, NodeNames& names)
    : files_(&files),
      directory_(std::move(directory)),
      names_(names),
      page_bytes_(std::bit_ceil(std::clamp(files.block_bytes(directory_), kPageBytesMin, kPageBytesMax))) {}

std::error_code LogFile::create() {
  auto file = files_->open(path(), OpenMode::create_or_truncate);
  if (!file) return file.error();
  if (const auto error = (*file)->sync()) return error;
  return files_->sync_directory(directory_);
}

Result<std::shared_ptr<LogFile::ReadSide>> LogFile::open_files() {
  auto writing = files_->open(path(), OpenMode::write);
  if (!writing) return writing.error();
  auto reading = files_->open(path(), OpenMode::read);
  if (!reading) return reading.error();
  auto side = std::make_shared<ReadSide>();
  side->file = std::move(*reading);
  file_ = std::move(*writing);
  return side;
}

std::error_code LogFile::check(const LogScan& scan, const StateRecord& state, bool may_be_empty,
                               std::string& why) const {
  if (!scan.has_header) {
    // The header is synced before anything else is written. So it can only be missing if a new node crashed during its
    // first start, or if the file has lost its content.
    const std::uint64_t header_bytes = header_line({state.identity, {}, 0, 0}, names_).size();
    if (may_be_empty && scan.file_size <= header_bytes + padding_after(header_bytes)) return {};
    why = scan.file_size == 0 ? "the file is empty, but raft_state.json is not that of a new node"
                              : "line 1 (byte 0) is damaged";
    return errc::corrupt_data;
  }
  if (const auto error = check_format_against(state, scan.header.format, why)) return error;
  if (scan.header.identity != state.identity) {
    why = "the file belongs to another node or cluster than raft_state.json";
    return errc::identity_mismatch;
  }
  if (scan.header.base.index > state.base.index) {
    why = fmt::format("the log starts after entry {}, but raft_state.json needs the entries after {}",
                      scan.header.base.index.value, state.base.index.value);
    return errc::corrupt_data;
  }
  if (state.base.index <= scan.last.index && term_at(scan, state.base.index) != state.base.term) {
    why = fmt::format("entry {} has term {}, but raft_state.json says {}", state.base.index.value,
                      term_at(scan, state.base.index).value, state.base.term.value);
    return errc::corrupt_data;
  }
  return {};
}

Result<LogScan> LogFile::inspect(const StateRecord& state, bool may_be_empty, std::string& why) const {
  const auto file = files_->open(path(), OpenMode::read);
  if (!file) return file.error();
  auto scan = scan_log(**file, names_, why);
  if (!scan) return scan;
  if (const auto error = check(*scan, state, may_be_empty, why)) return error;
  return scan;
}

Result<LogFile::Contents> LogFile::open(const StateRecord& state, LogScan scan, const Superblock& mark) {
  identity_ = state.identity;
  auto reading = open_files();
  if (!reading) return reading.error();

  end_ = scan.end;
  batch_ = scan.batch;
  {
    const std::lock_guard lock(mutex_);
    read_side_ = *std::move(reading);
    start_ = state.base.index;
    last_ = std::max(scan.last.index, start_);
    index_ = std::move(scan.index);
    readable_end_ = end_;
  }
  // If a compaction was interrupted, the file may end before the base, and the next entry would leave a gap. A cut
  // within a page would write that page.
  if (!scan.has_header || scan.last.index < state.base.index || (scan.torn_tail && padding_after(end_) != 0)) {
    if (const auto error = replace_with_copy(state.base)) return error;
  } else {
    const bool is_durable = mark.extent == extent() && mark.last == scan.last;
    if (const auto error = make_durable(is_durable ? end_ : scan.batch_offset)) return error;
    if (const auto error = scan.torn_tail ? cut_file(end_) : std::error_code{}) return error;
  }
  scan.configurations.start_after(state.base.index);
  return Contents{runs_behind(std::move(scan.term_runs), state.base), std::move(scan.configurations)};
}

/// Makes the last batch durable, which begins at `offset`. It may have been acknowledged, so it is written again only
/// if the device has other bytes than the cache. That happens if a process was killed just after its sync had failed.
std::error_code LogFile::make_durable(std::uint64_t offset) {
  if (offset == end_) return {};
  std::string cached(base::to_size(end_ - offset), '\0');
  const auto got = file_->read_at(offset, std::span<char>(cached));
  if (!got) return got.error();
  if (*got != cached.size()) return errc::io_error;
  if (const auto error = sync_written(offset, cached)) return error;
  std::string stored(cached.size(), '\0');
  const auto count = file_->read_from_device(offset, std::span<char>(stored));
  if (count && *count == stored.size() && stored == cached) return {};
  if (const auto error = file_->write_at(offset, cached)) return error;
  return sync_written(offset, cached);
}

/// Syncs the file, which has `text` at `offset`. After a failure, the content of the disk is unknown, even if the error
/// is errc::no_space.
std::error_code LogFile::sync_written(std::uint64_t offset, std::string_view text) {
  const auto error = file_->sync();
  // The kernel may now treat the unwritten pages as clean. The sync of the next start must write them.
  if (error) static_cast<void>(file_->write_at(offset, text));
  return final_error(error);
}

std::error_code LogFile::cut_file(std::uint64_t end) {
  if (const auto error = file_->truncate(end)) return final_error(error);
  const auto size = file_->size();
  if (!size) return final_error(size.error());
  if (*size != end) return errc::io_error;
  return final_error(file_->sync());
}

// --- Appending -----------------------------------------------------------------------------------------------------

std::size_t LogFile::padding_after(std::uint64_t bytes) const {
  return base::to_size((page_bytes_ - bytes % page_bytes_) % page_bytes_);
}

std::error_code LogFile::align(const LogId& base) {
  return padding_after(end_) == 0 ? std::error_code{} : replace_with_copy(base);
}

Result<LogFile::Lines> LogFile::lines_of(std::uint64_t batch, std::optional<LogIndex> cut,
                                         const EntryRange& entries) const {
  BatchPlace place{batch, 0, entries.size() + (cut ? 1 : 0)};
  Lines lines;
  if (cut) {
    ++place.part;
    lines.text = truncate_line(place, *cut);
  }
  for (const Entry& entry : entries) {
    // JSON escapes turn a byte into at most six.
    if (entry.data.size() > (kLineBytesMax - kPageBytesMax) / 6 - 1024) return errc::message_too_large;
    ++place.part;
    lines.offsets.push_back(lines.text.size());
    lines.text += entry_line(place, entry, names_);
  }
  return lines;
}

std::error_code LogFile::append(std::optional<LogIndex> truncate_from, const EntryRange& entries) {
  if (!truncate_from && entries.empty()) return {};
  auto lines = lines_of(batch_ + 1, truncate_from, entries);
  if (!lines) return lines.error();
  const std::size_t padding = padding_after(lines->text.size());
  pad_last_line(lines->text, padding);
  if (const auto error = file_->write_at(end_, lines->text)) {
    if (error != errc::no_space) return error;
    const auto failure = cut_file(end_);
    return failure ? failure : error;
  }
  if (const auto error = sync_written(end_, lines->text)) return error;

  ++batch_;
  padding_ = padding;
  const std::lock_guard lock(mutex_);
  if (truncate_from) {
    index_.truncate(*truncate_from);
    last_ = previous(*truncate_from);
  }
  auto offset = lines->offsets.begin();
  for (const Entry& entry : entries) index_.add({entry.id.index, 0, end_ + *offset++});
  if (!entries.empty()) last_ = entries.back().id.index;
  end_ += lines->text.size();
  readable_end_ = end_;
  return {};
}

LogFile::Position LogFile::position() const {
  const std::lock_guard lock(mutex_);
  return {end_, batch_, last_, index_};
}

std::error_code LogFile::roll_back(Position to) {
  if (const auto error = cut_file(to.end)) return error;
  end_ = to.end;
  batch_ = to.batch;
  const std::lock_guard lock(mutex_);
  last_ = to.last;
  index_ = std::move(to.index);
  readable_end_ = end_;
  return {};
}

// --- Rewriting -----------------------------------------------------------------------------------------------------

std::error_code LogFile::replace_with_copy(const LogId& base) {
  if (const auto error = prepare_rewrite(base, std::nullopt, {})) return error;
  return commit_rewrite();
}

std::error_code LogFile::prepare_rewrite(const LogId& base, std::optional<LogIndex> truncate_from,
                                         const EntryRange& entries) {
  Rewrite rewrite;
  rewrite.base = base;
  rewrite.batch = batch_ + (entries.empty() ? 0 : 1);
  rewrite.copied_last = base.index;
  const LogIndex live_last = truncate_from ? previous(*truncate_from) : last();
  if (live_last > base.index) {
    const auto from = offset_of(next(base.index));
    if (!from) return from.error();
    // Copy everything up to the line of entry `live_last` + 1. This may include truncations and the entries that they
    // remove, but read in order, the lines give exactly the log up to `live_last`.
    const auto to = live_last == last() ? Result<std::uint64_t>(end_) : offset_of(next(live_last));
    if (!to) return to.error();
    rewrite.copied_from = *from;
    rewrite.copied_bytes = *to - *from;
    rewrite.copied_last = live_last;
  }
  auto lines = lines_of(rewrite.batch, std::nullopt, entries);
  if (!lines) return lines.error();
  rewrite.lines = std::move(*lines);
  if (!entries.empty()) rewrite.first_new = entries.front().id.index;

  const LogHeader header{identity_, base, rewrite.batch, rewrite.copied_bytes + rewrite.lines.text.size()};
  std::string line = header_line(header, names_);
  pad_last_line(line, padding_after(line.size() + header.kept_bytes));  // the file then ends with a whole page
  rewrite.header_bytes = line.size();
  if (const auto error = write_replacement(rewrite, line)) {
    abandon_rewrite();
    return error;
  }
  rewrite_ = std::move(rewrite);
  return {};
}

std::error_code LogFile::write_replacement(const Rewrite& rewrite, const std::string& header) {
  auto file = files_->open(temporary_path(), OpenMode::create_or_truncate);
  if (!file) return file.error();
  File& to = **file;
  if (const auto error = to.write_at(0, header)) return error;
  if (const auto error = copy_bytes(*file_, rewrite.copied_from, rewrite.copied_bytes, to, header.size())) return error;
  if (const auto error = to.write_at(header.size() + rewrite.copied_bytes, rewrite.lines.text)) return error;
  return to.sync();
}

void LogFile::abandon_rewrite() {
  rewrite_.reset();
  (void)files_->remove(temporary_path());  // if this fails, the next open() removes the file
}

std::error_code LogFile::commit_rewrite() {
  if (const auto error = files_->rename(temporary_path(), path())) return final_error(error);
  if (const auto error = files_->sync_directory(directory_)) return final_error(error);
  auto reading = open_files();
  if (!reading) return final_error(reading.error());

  const Rewrite rewrite = *std::exchange(rewrite_, std::nullopt);
  const std::uint64_t new_lines_at = rewrite.header_bytes + rewrite.copied_bytes;
  end_ = new_lines_at + rewrite.lines.text.size();
  batch_ = rewrite.batch;
  const std::lock_guard lock(mutex_);
  read_side_ = *std::move(reading);
  start_ = rewrite.base.index;
  last_ = rewrite.copied_last;
  // The copied entries have moved in the file. Every mark stays, because a truncation may lie between two of them.
  EntryMarks moved;
  if (last_ > start_) moved.add({next(start_), 0, rewrite.header_bytes});
  for (const EntryMarks::Mark& mark : index_.between(next(start_), last_)) {
    if (mark.index <= next(start_)) continue;
    moved.truncate(mark.index);
    moved.add({mark.index, 0, mark.offset - rewrite.copied_from + rewrite.header_bytes});
  }
  moved.truncate(next(last_));
  index_ = std::move(moved);
  for (const std::size_t offset : rewrite.lines.offsets) {
    last_ = next(last_);
    index_.add({last_, 0, new_lines_at + offset});
  }
  readable_end_ = end_;
  return {};
}

// --- Reading -------------------------------------------------------------------------------------------------------

LogIndex LogFile::start() const {
  const std::lock_guard lock(mutex_);
  return start_;
}

LogIndex LogFile::last() const {
  const std::lock_guard lock(mutex_);
  return last_;
}

namespace {

/// Reads entries in the order of their indexes. If a truncation lies between two entries in the file, the second
/// one has a mark, and the reader continues there.
class EntryReader {
 public:
  EntryReader(File& file, std::vector<EntryMarks::Mark> marks, std::uint64_t end, std::string& why)
      : file_(file),
        marks_(std::move(marks)),
        end_(end),
        why_(why),
        lines_(file, marks_.front().offset, end),
        next_(marks_.front().index) {}

  /// The index of the next entry.
  [[nodiscard]] LogIndex next() const { return next_; }

  /// Reads the line of the next entry.
  Result<LineScanner::Line> read_line() {
    if (mark_ < marks_.size() && marks_[mark_].index == next_) {
      if (lines_.offset() != marks_[mark_].offset) lines_ = LineScanner(file_, marks_[mark_].offset, end_);
      ++mark_;
    }
    LineScanner::Line line;
    const auto more = lines_.next(line);
    if (!more) return more.error();
    if (!*more || !line.whole || !is_sealed_line(line.text)) return damaged(next_, line.offset, "damaged");
    next_ = libraft::next(next_);
    return line;
  }

  Result<Entry> read(NodeNames& names) {
    const LogIndex index = next_;
    const auto line = read_line();
    if (!line) return line.error();
    std::string what;
    auto content = storage::read_line(line->text, kFormatVersion, names, what);  // parses the line
    if (!content) return damaged(index, line->offset, what);
    auto* entry = std::get_if<EntryLine>(&*content);
    if (entry == nullptr || entry->entry.id.index != index)
      return damaged(index, line->offset, "the line contains another entry");
    return std::move(entry->entry);
  }

 private:
  errc damaged(LogIndex index, std::uint64_t offset, std::string_view what) {
    why_ = fmt::format("entry {} (byte {}): {}", index.value, offset, what);
    return errc::corrupt_data;
  }

  File& file_;
  std::vector<EntryMarks::Mark> marks_;
  std::uint64_t end_;
  std::string& why_;
  LineScanner lines_;
  LogIndex next_;
  std::size_t mark_ = 0;
};

}  // namespace

Result<std::uint64_t> LogFile::offset_of(LogIndex index) {
  std::string why;
  const auto marks = index_.between(index, index);
  if (marks.empty()) return errc::corrupt_data;
  EntryReader reader(*file_, marks, end_, why);
  while (true) {
    const bool found = reader.next() == index;
    const auto line = reader.read_line();
    if (!line) return line.error();
    if (found) return line->offset;
  }
}

Result<std::vector<Entry>> LogFile::read(LogIndex first, LogIndex last, std::size_t bytes_max, std::string& why) {
  std::vector<EntryMarks::Mark> marks;
  std::uint64_t end = 0;
  std::shared_ptr<ReadSide> side;
  {
    const std::lock_guard lock(mutex_);
    if (first <= start_) return errc::compacted;
    if (last > last_ || first > last) return errc::unavailable;
    marks = index_.between(first, last);
    end = readable_end_;
    side = read_side_;
  }
  if (marks.empty() || !side) return errc::unavailable;

  const std::lock_guard lock(side->mutex);
  EntryReader reader(*side->file, std::move(marks), end, why);
  while (reader.next() < first) {
    if (const auto skipped = reader.read_line(); !skipped) return skipped.error();
  }
  std::vector<Entry> entries;
  std::size_t bytes = 0;
  while (reader.next() <= last) {
    auto entry = reader.read(names_);
    if (!entry) return entry.error();
    bytes += charged_bytes(*entry);
    if (!entries.empty() && bytes > bytes_max) break;
    entries.push_back(std::move(*entry));
  }
  return entries;
}

}  // namespace libraft::readable::storage
