#include "json_storage/scan.hpp"

#include "json_storage/lines.hpp"

#include <fmt/format.h>

#include <optional>
#include <system_error>
#include <utility>

namespace libraft::readable::storage {
namespace {

class Scanner {
 public:
  Scanner(File& file, std::uint64_t size, NodeNames& names, std::string& why)
      : lines_(file, 0, size), names_(names), why_(why) {
    found_.file_size = size;
  }

  Result<LogScan> run() {
    LineScanner::Line line;
    while (true) {
      const auto more = lines_.next(line);
      if (!more) return more.error();
      if (!*more) break;
      ++line_number_;
      if (const auto error = on_line(line)) return error;
    }
    if (found_.has_header && found_.file_size < kept_end_) {
      return corrupt(found_.file_size, fmt::format("the file ends here, but its header announces {} bytes", kept_end_));
    }
    if (found_.end < found_.file_size) {
      found_.torn_tail = {found_.end, found_.file_size - found_.end, line_number_ - lines_taken_,
                          found_.has_header ? found_.batch + 1 : 0};
    }
    return std::move(found_);
  }

 private:
  /// A line of the batch that is not complete yet.
  struct Pending {
    bool truncates = false;
    LogId id;
    std::uint64_t offset = 0;
    Bytes configuration;  ///< of an entry with this kind
  };

  std::error_code corrupt(std::uint64_t offset, std::string_view what) {
    why_ = fmt::format("line {} (byte {}): {}", line_number_, offset, what);
    return errc::corrupt_data;
  }

  std::error_code on_line(const LineScanner::Line& line) {
    const bool intact = line.whole && is_sealed_line(line.text);
    if (line_number_ == 1) return on_header(line, intact);
    if (!found_.has_header) return corrupt(0, "the header in line 1 is damaged");
    if (line.offset < kept_end_) return on_kept(line, intact);
    if (intact) return on_appended(line);
    if (!damaged_) damaged_ = line_number_;
    return {};
  }

  std::error_code on_header(const LineScanner::Line& line, bool intact) {
    if (!intact) return {};  // LogFile::check() decides whether this is a torn write
    std::string what;
    auto header = read_header(line.text, what);
    if (!header) {
      (void)corrupt(line.offset, what);
      return header.error();
    }
    found_.has_header = true;
    found_.header = *header;
    found_.last = header->base;
    found_.batch = header->batch;
    take_up_to(line.size);
    kept_end_ = line.size + header->kept_bytes;
    // Lines that a compaction kept were synced together with the header, before the file was renamed. Without such
    // lines, the header itself may be the last write.
    if (header->kept_bytes > 0) found_.batch_offset = kept_end_;
    return {};
  }

  Result<LogLine> parsed(const LineScanner::Line& line) {
    std::string what;
    auto parsed = read_line(line.text, found_.header.format, names_, what);
    if (!parsed) (void)corrupt(line.offset, what);
    return parsed;
  }

  /// A compaction may keep only a part of a batch, so each kept line is applied by itself.
  std::error_code on_kept(const LineScanner::Line& line, bool intact) {
    if (!intact) return corrupt(line.offset, "the line is damaged");
    if (line.offset + line.size > kept_end_) return corrupt(line.offset, "the line is longer than the header allows");
    const auto content = parsed(line);
    if (!content) return content.error();
    if (place_of(*content).batch > found_.header.batch)
      return corrupt(line.offset, "the line belongs to a later batch than the header says");
    if (const auto error = apply(pending_of(*content, line.offset))) return error;
    take_up_to(line.offset + line.size);
    return {};
  }

  std::error_code on_appended(const LineScanner::Line& line) {
    const auto content = parsed(line);
    if (!content) return content.error();
    const BatchPlace& place = place_of(*content);
    const std::uint64_t batch_now = found_.batch + 1;  // the batch that is being read
    if (place.batch != batch_now) {
      return corrupt(
          line.offset,
          damaged_ ? fmt::format("line {} is damaged, but this line of batch {} is intact", *damaged_, place.batch)
                   : fmt::format("the line belongs to batch {} instead of {}", place.batch, batch_now));
    }
    if (damaged_) return {};
    if (place.part != pending_.size() + 1 || (!pending_.empty() && place.parts != parts_)) {
      return corrupt(line.offset, fmt::format("the line is part {} of batch {} instead of part {}", place.part,
                                              place.batch, pending_.size() + 1));
    }
    parts_ = place.parts;
    pending_.push_back(pending_of(*content, line.offset));
    return pending_.size() == parts_ ? complete_batch(line.offset + line.size) : std::error_code{};
  }

  std::error_code complete_batch(std::uint64_t end) {
    for (const Pending& line : pending_) {
      if (const auto error = apply(line)) return error;
    }
    found_.batch_offset = pending_.front().offset;
    pending_.clear();
    ++found_.batch;
    take_up_to(end);
    return {};
  }

  void take_up_to(std::uint64_t end) {
    found_.end = end;
    lines_taken_ = line_number_;
  }

  static Pending pending_of(const LogLine& line, std::uint64_t offset) {
    if (const auto* truncation = std::get_if<TruncateLine>(&line)) return {true, {truncation->from, {}}, offset, {}};
    const Entry& entry = std::get_if<EntryLine>(&line)->entry;
    return {false, entry.id, offset, entry.kind == EntryKind::configuration ? entry.data : Bytes()};
  }

  std::error_code apply(const Pending& line) { return line.truncates ? apply_truncation(line) : apply_entry(line); }

  std::error_code apply_entry(const Pending& line) {
    if (line.id.index != next(found_.last.index) || line.id.term < found_.last.term) {
      return corrupt(line.offset,
                     fmt::format("entry {} (term {}) cannot follow entry {} (term {})", line.id.index.value,
                                 line.id.term.value, found_.last.index.value, found_.last.term.value));
    }
    auto& runs = found_.term_runs;
    if (runs.empty() || runs.back().term != line.id.term) runs.push_back(line.id);
    runs.back() = found_.last = line.id;
    found_.index.add({line.id.index, 0, line.offset});
    return line.configuration.empty() ? std::error_code{} : found_.configurations.add(line.id, line.configuration);
  }

  std::error_code apply_truncation(const Pending& line) {
    const LogIndex from = line.id.index;
    if (from <= found_.header.base.index || from > next(found_.last.index)) {
      return corrupt(line.offset, fmt::format("cannot truncate the log from entry {}", from.value));
    }
    auto& runs = found_.term_runs;
    while (runs.size() > 1 && runs[runs.size() - 2].index >= previous(from)) runs.pop_back();
    if (previous(from) == found_.header.base.index) runs.clear();
    if (!runs.empty() && runs.back().index >= from) runs.back().index = previous(from);
    found_.last = runs.empty() ? found_.header.base : runs.back();
    found_.configurations.truncate(from);
    found_.index.truncate(from);
    return {};
  }

  LineScanner lines_;
  NodeNames& names_;
  std::string& why_;
  LogScan found_;
  std::uint64_t line_number_ = 0;
  std::uint64_t lines_taken_ = 0;  ///< lines up to `found_.end`
  std::uint64_t kept_end_ = 0;
  std::optional<std::uint64_t> damaged_;  ///< the number of the first damaged line after the kept ones
  std::vector<Pending> pending_;
  std::uint64_t parts_ = 0;
};

}  // namespace

Result<LogScan> scan_log(File& file, NodeNames& names, std::string& why) {
  const auto size = file.size();
  if (!size) return size.error();
  return Scanner(file, *size, names, why).run();
}

}  // namespace libraft::readable::storage
