// The file raft_log.jsonl: appends entries, reads them by index, and rewrites the file to compact it.
#pragma once

#include "json_storage/format.hpp"
#include "json_storage/scan.hpp"
#include "json_storage/superblock.hpp"

#include <libraft/entry.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::readable::storage {

/// Invariant: the file is synced up to `end_` and contains whole batches. The index leads to the entries of the log.
///
/// A power failure can garble each page that a write touches. So each write is padded to the end of a page, and no
/// later write touches that page. A file that ends within a page is replaced by align(), and never changed.
///
/// If align(), append() or prepare_rewrite() returns errc::no_space, nothing has changed. After any other error of a
/// call that writes, the log is unusable. One thread writes, and read() may run in others at the same time.
class LogFile {
 public:
  /// Adds the names in the file to `names`.
  LogFile(FileSystem& files, std::string directory, NodeNames& names);

  /// Creates an empty file and syncs it.
  [[nodiscard]] std::error_code create();

  /// What open() finds after the base.
  struct Contents {
    std::vector<LogId> term_runs;  ///< the last entry of each term, ascending
    libraft::storage::ConfigurationsInLog configurations;
  };
  /// Reads and checks the file, also one of format 1, and changes nothing. `state` comes from raft_state.json.
  /// `may_be_empty` means that the node has never written anything, or that the mark knows what an empty file has lost.
  /// On an error, sets `why`.
  [[nodiscard]] Result<LogScan> inspect(const StateRecord& state, bool may_be_empty, std::string& why) const;
  /// Takes the file over, as inspect() has found it. Removes a torn write, and makes the last batch durable, unless
  /// `mark` shows that it is.
  [[nodiscard]] Result<Contents> open(const StateRecord& state, LogScan scan, const Superblock& mark);

  [[nodiscard]] LogExtent extent() const { return {batch_, end_}; }
  /// Returns true if the file was deleted, so that nothing in it is durable.
  [[nodiscard]] bool is_removed() { return file_->is_removed(); }

  /// Replaces a file that ends within a page, because it was written without padding or with smaller pages. `base` is
  /// the start of the log. No rewrite may be prepared.
  [[nodiscard]] std::error_code align(const LogId& base);
  /// Writes a truncation and entries as one batch, with one sync. Call align() first.
  [[nodiscard]] std::error_code append(std::optional<LogIndex> truncate_from, const EntryRange& entries);
  /// Returns the bytes of padding in the last append(), and 0 if it is called again.
  [[nodiscard]] std::uint64_t take_padding() { return std::exchange(padding_, 0); }

  /// Writes and syncs a replacement for this file: the entries after `base` and before `truncate_from`, then `entries`.
  /// The replacement has no effect before commit_rewrite(), and lacks entries that are appended in between.
  [[nodiscard]] std::error_code prepare_rewrite(const LogId& base, std::optional<LogIndex> truncate_from,
                                                const EntryRange& entries);
  [[nodiscard]] std::error_code commit_rewrite();
  void abandon_rewrite();

  /// A position to return to with roll_back(), unless the file was rewritten in between.
  struct Position {
    std::uint64_t end = 0;
    std::uint64_t batch = 0;
    LogIndex last;
    libraft::storage::EntryMarks index;
  };
  [[nodiscard]] Position position() const;
  [[nodiscard]] std::error_code roll_back(Position to);

  [[nodiscard]] LogIndex start() const;
  [[nodiscard]] LogIndex last() const;
  [[nodiscard]] Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max, std::string& why);

 private:
  /// Readers use their own File, because calls on one File must not overlap.
  struct ReadSide {
    std::mutex mutex;
    std::unique_ptr<File> file;
  };
  /// Lines to write, and the offset of each entry in them.
  struct Lines {
    std::string text;
    std::vector<std::size_t> offsets;
  };
  struct Rewrite {
    LogId base;
    std::uint64_t header_bytes = 0;
    std::uint64_t copied_from = 0;
    std::uint64_t copied_bytes = 0;
    LogIndex copied_last;  ///< equals the base if no entry is copied
    std::uint64_t batch = 0;
    LogIndex first_new;
    Lines lines;
  };

  [[nodiscard]] std::string path() const { return directory_ + "/" + std::string(kLogName); }
  [[nodiscard]] std::string temporary_path() const { return path() + std::string(kTemporarySuffix); }
  [[nodiscard]] Result<Lines> lines_of(std::uint64_t batch, std::optional<LogIndex> cut,
                                       const EntryRange& entries) const;
  /// Opens the file for writing. Opens it a second time for reading and returns that side. The caller must replace
  /// `read_side_` and `index_` together, because offsets are valid in one file only.
  [[nodiscard]] Result<std::shared_ptr<ReadSide>> open_files();
  [[nodiscard]] std::error_code check(const LogScan& scan, const StateRecord& state, bool may_be_empty,
                                      std::string& why) const;
  /// Returns the number of blanks that fill the page in which `bytes` end.
  [[nodiscard]] std::size_t padding_after(std::uint64_t bytes) const;
  [[nodiscard]] std::error_code replace_with_copy(const LogId& base);
  [[nodiscard]] std::error_code make_durable(std::uint64_t offset);
  [[nodiscard]] std::error_code sync_written(std::uint64_t offset, std::string_view text);
  [[nodiscard]] std::error_code cut_file(std::uint64_t end);
  [[nodiscard]] std::error_code write_replacement(const Rewrite& rewrite, const std::string& header);
  [[nodiscard]] Result<std::uint64_t> offset_of(LogIndex index);

  FileSystem* files_;
  std::string directory_;
  NodeNames& names_;
  std::uint64_t page_bytes_;
  Identity identity_;
  std::unique_ptr<File> file_;
  std::uint64_t end_ = 0;
  std::uint64_t batch_ = 0;
  std::uint64_t padding_ = 0;
  std::optional<Rewrite> rewrite_;

  mutable std::mutex mutex_;  // guards the members below, which read() uses in other threads
  LogIndex start_;
  LogIndex last_;
  libraft::storage::EntryMarks index_;
  std::uint64_t readable_end_ = 0;
  std::shared_ptr<ReadSide> read_side_;
};

}  // namespace libraft::readable::storage
