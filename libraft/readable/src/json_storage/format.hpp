// Reads and writes the texts in the files of json_storage(). docs/internals/formats.md has the grammar.
#pragma once

#include "schema/entry_json.hpp"
#include "schema/fields.hpp"

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <variant>

namespace libraft::readable::storage {

/// The format of the state, the log and the snapshot before a configuration has set a cluster version. Later,
/// raft_state.json and snapshot.json have that number, so that an older release refuses the folder.
inline constexpr std::uint64_t kFormatVersion = 2;
/// The format that a start migrates. See migration.hpp.
inline constexpr std::uint64_t kFormat1 = 1;

inline constexpr std::string_view kStateName = "raft_state.json";
inline constexpr std::string_view kLogName = "raft_log.jsonl";
inline constexpr std::string_view kSnapshotName = "snapshot.json";
inline constexpr std::string_view kLockName = "lock";
inline constexpr std::string_view kTemporarySuffix = ".tmp";

/// Reads the member `format` of a file. Fails with errc::corrupt_data or errc::unsupported_version and sets `why`.
[[nodiscard]] Result<std::uint64_t> read_format(json::Fields& from, std::string& why);

/// Writes the members that say to which node a file belongs.
void write_identity(json::Writer& to, const Identity& identity, const NodeNames& names);
/// Adds the name of the node to `names`, if it is given.
[[nodiscard]] Identity read_identity(json::Fields& from, NodeNames* names = nullptr);

// --- Seals -----------------------------------------------------------------------------------------------------------

// The seal is the last member of each text: `"checksum"`, the XXH3-64 of all bytes before it.

/// Adds the seal and a line feed to a compact JSON object.
[[nodiscard]] std::string sealed_line(std::string object);
/// Adds the seal to a JSON object of Style::pretty.
[[nodiscard]] std::string sealed_text(std::string object);
/// Inserts `blanks` before the seal of the last line of `lines`, and seals that line again. The blanks are white space
/// of JSON, so no reader needs to know them.
void pad_last_line(std::string& lines, std::size_t blanks);
/// Returns only the seal, for texts that are written in pieces.
[[nodiscard]] std::string line_seal(std::uint64_t checksum);
[[nodiscard]] std::string text_seal(std::uint64_t checksum);
/// `line` does not include the line feed.
[[nodiscard]] bool is_sealed_line(std::string_view line);
[[nodiscard]] bool is_sealed_text(std::string_view text);

// --- raft_state.json -------------------------------------------------------------------------------------------------

struct StateRecord {
  Identity identity;
  HardState hard_state;
  LogId base;  ///< the entry before the first one of the log
  ConfigurationAt configuration;
  std::uint64_t format = kFormatVersion;  ///< at least the version of each entry that the log has ever had

  friend bool operator==(const StateRecord&, const StateRecord&) = default;
};

/// The text of the file.
[[nodiscard]] std::string state_text(const StateRecord& state, const NodeNames& names);
/// Adds the names beside the ids to `names`. Fails with errc::corrupt_data or errc::unsupported_version and sets `why`.
[[nodiscard]] Result<StateRecord> read_state(std::string_view text, NodeNames& names, std::string& why);

/// Checks the `format` of the log or the snapshot against `state`. A migration replaces raft_state.json last, so a file
/// of format 1 beside a newer raft_state.json is a stale copy. Fails with errc::corrupt_data and sets `why`.
[[nodiscard]] std::error_code check_format_against(const StateRecord& state, std::uint64_t format, std::string& why);

// --- raft_log.jsonl --------------------------------------------------------------------------------------------------

/// The first line of the log.
struct LogHeader {
  Identity identity;
  LogId base;                             ///< the entry before the first line
  std::uint64_t batch = 0;                ///< the number of the last batch in the kept bytes
  std::uint64_t kept_bytes = 0;           ///< the bytes after this line that a compaction copied and synced with it
  std::uint64_t format = kFormatVersion;  ///< of the file that was read; header_line() ignores it

  friend bool operator==(const LogHeader&, const LogHeader&) = default;
};

/// The place of a line in its batch. The lines of a batch are written and synced together.
struct BatchPlace {
  std::uint64_t batch = 0;
  std::uint64_t part = 0;   ///< from 1
  std::uint64_t parts = 0;  ///< the number of lines in the batch

  friend bool operator==(const BatchPlace&, const BatchPlace&) = default;
};

struct EntryLine {
  BatchPlace place;
  Entry entry;
};
/// Removes the entry `from` and all later ones.
struct TruncateLine {
  BatchPlace place;
  LogIndex from;
};
using LogLine = std::variant<EntryLine, TruncateLine>;

[[nodiscard]] const BatchPlace& place_of(const LogLine& line);

[[nodiscard]] std::string header_line(const LogHeader& header, const NodeNames& names);
[[nodiscard]] std::string entry_line(const BatchPlace& place, const Entry& entry, const NodeNames& names);
[[nodiscard]] std::string truncate_line(const BatchPlace& place, LogIndex from);

// These functions parse a line with a valid seal. On failure, they set `why` and return errc::corrupt_data,
// unsupported_version or unknown_kind.
[[nodiscard]] Result<LogHeader> read_header(std::string_view line, std::string& why);
/// `format` is that of the header. Adds the names beside the ids to `names`.
[[nodiscard]] Result<LogLine> read_line(std::string_view line, std::uint64_t format, NodeNames& names,
                                        std::string& why);

}  // namespace libraft::readable::storage
