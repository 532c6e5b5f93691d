#include "json_storage/format.hpp"

#include "base/digest.hpp"
#include "json/hex.hpp"
#include "json_storage/format_1.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::readable::storage {
namespace {

constexpr std::string_view kLineSeal = ",\"checksum\":\"";
constexpr std::string_view kLineEnd = "\"}";
constexpr std::string_view kTextSeal = ",\n  \"checksum\": \"";
constexpr std::string_view kTextEnd = "\"\n}\n";

bool is_sealed(std::string_view text, std::string_view seal, std::string_view end) {
  const std::size_t sealed_bytes = seal.size() + kHexDigits + end.size();
  if (text.size() < sealed_bytes) return false;
  const std::string_view before = text.substr(0, text.size() - sealed_bytes);
  const std::string_view behind = text.substr(before.size());
  return behind.substr(0, seal.size()) == seal && behind.substr(behind.size() - end.size()) == end &&
         behind.substr(seal.size(), kHexDigits) == to_hex(base::digest64(before));
}

LogId read_log_id(json::Fields& from, std::string_view index, std::string_view term) {
  return {LogIndex{from.u64(index)}, Term{from.u64(term)}};
}

void write_place(json::Writer& to, const BatchPlace& place) {
  to.member("batch", place.batch).member("part", place.part).member("parts", place.parts);
}

BatchPlace read_place(json::Fields& from) {
  BatchPlace place{from.u64("batch"), from.u64("part"), from.u64("parts")};
  if (place.part == 0 || place.part > place.parts) from.fail("part", "is not in the batch");
  return place;
}

Result<LogLine> read_entry(json::Fields& from, const BatchPlace& place, std::uint64_t format, NodeNames& names) {
  EntryLine line{place, {}};
  line.entry.id = read_log_id(from, "index", "term");
  const bool is_known =
      format == kFormat1 ? read_format_1_content(from, line.entry) : read_content(from, line.entry, &names);
  if (!is_known) return errc::unknown_kind;
  if (line.entry.id.index.value == 0) from.fail("index", "is 0");
  if (!from.ok()) return errc::corrupt_data;
  return LogLine(std::move(line));
}

}  // namespace

Result<std::uint64_t> read_format(json::Fields& from, std::string& why) {
  const std::uint64_t version = from.u64("format");
  if (!from.ok()) return errc::corrupt_data;
  if (version >= kFormat1 && version <= kNewestClusterVersion) return version;
  why = fmt::format("the file has format {}, but this release only reads formats {} to {}", version, kFormat1,
                    kNewestClusterVersion);
  return errc::unsupported_version;
}

void write_identity(json::Writer& to, const Identity& identity, const NodeNames& names) {
  to.member("cluster", to_hex(identity.cluster.value))
      .member("group", identity.group.value)
      .member("node", names.name(identity.node))
      .member("nodeId", to_hex(identity.node.value))
      .member("incarnation", to_hex(identity.incarnation.value));
}

Identity read_identity(json::Fields& from, NodeNames* names) {
  return {ClusterId{from.hex("cluster")}, GroupId{from.u64("group")}, read_node(from, "nodeId", "node", names),
          Incarnation{from.hex("incarnation")}};
}

std::string line_seal(std::uint64_t checksum) {
  return fmt::format("{}{}{}\n", kLineSeal, to_hex(checksum), kLineEnd);
}

std::string text_seal(std::uint64_t checksum) {
  return fmt::format("{}{}{}", kTextSeal, to_hex(checksum), kTextEnd);
}

std::string sealed_line(std::string object) {
  object.pop_back();  // the brace
  object += line_seal(base::digest64(object));
  return object;
}

std::string sealed_text(std::string object) {
  object.resize(object.size() - 2);  // the brace on a line of its own
  object += text_seal(base::digest64(object));
  return object;
}

void pad_last_line(std::string& lines, std::size_t blanks) {
  lines.resize(lines.rfind(kLineSeal));
  const std::size_t begin = lines.rfind('\n') + 1;  // 0 if there is only one line
  lines.append(blanks, ' ');
  lines += line_seal(base::digest64(std::string_view(lines).substr(begin)));
}

bool is_sealed_line(std::string_view line) {
  return is_sealed(line, kLineSeal, kLineEnd);
}

bool is_sealed_text(std::string_view text) {
  return is_sealed(text, kTextSeal, kTextEnd);
}

// --- raft_state.json -------------------------------------------------------------------------------------------------

std::string state_text(const StateRecord& state, const NodeNames& names) {
  const auto vote = state.hard_state.vote;
  json::Writer out(json::Style::pretty);
  out.begin_object().member("format",
                            std::max<std::uint64_t>(state.format, state.configuration.value.versions.cluster));
  write_identity(out, state.identity, names);
  out.member("currentTerm", state.hard_state.term.value)
      .member("votedFor", vote ? names.name(*vote) : std::string{})
      .member("votedForId", vote ? to_hex(vote->value) : std::string{})
      .member("baseIndex", state.base.index.value)
      .member("baseTerm", state.base.term.value);
  write_configuration(out, state.configuration, names);
  return sealed_text(out.end_object().take().value());
}

Result<StateRecord> read_state(std::string_view text, NodeNames& names, std::string& why) {
  const auto value = json::parse(text, why);
  if (!value) return errc::corrupt_data;
  json::Fields from(*value, why);
  const auto format = read_format(from, why);
  if (!format) return format.error();
  if (!is_sealed_text(text)) {
    why = "the checksum does not match";
    return errc::corrupt_data;
  }
  StateRecord state;
  state.format = *format;
  state.identity = read_identity(from, &names);
  state.hard_state.term = Term{from.u64("currentTerm")};
  if (!from.string("votedForId").empty()) state.hard_state.vote = NodeId{from.hex("votedForId")};
  state.base = read_log_id(from, "baseIndex", "baseTerm");
  state.configuration =
      *format == kFormat1 ? read_format_1_configuration(from, names) : read_configuration(from, &names);
  if (!from.ok()) return errc::corrupt_data;
  return state;
}

std::error_code check_format_against(const StateRecord& state, std::uint64_t format, std::string& why) {
  if (format != kFormat1 || state.format == kFormat1) return {};
  why = fmt::format("the file has format {}, but raft_state.json has format {}", format, state.format);
  return errc::corrupt_data;
}

// --- raft_log.jsonl --------------------------------------------------------------------------------------------------

const BatchPlace& place_of(const LogLine& line) {
  return std::visit([](const auto& alternative) -> const BatchPlace& { return alternative.place; }, line);
}

std::string header_line(const LogHeader& header, const NodeNames& names) {
  json::Writer out;
  out.begin_object().member("format", kFormatVersion);
  write_identity(out, header.identity, names);
  out.member("baseIndex", header.base.index.value)
      .member("baseTerm", header.base.term.value)
      .member("batch", header.batch)
      .member("keptBytes", header.kept_bytes);
  return sealed_line(out.end_object().take().value());
}

std::string entry_line(const BatchPlace& place, const Entry& entry, const NodeNames& names) {
  json::Writer out;
  out.begin_object().member("index", entry.id.index.value).member("term", entry.id.term.value);
  write_place(out, place);
  write_content(out, entry, names);
  return sealed_line(out.end_object().take().value());
}

std::string truncate_line(const BatchPlace& place, LogIndex from) {
  json::Writer out;
  out.begin_object().member("truncateFrom", from.value);
  write_place(out, place);
  return sealed_line(out.end_object().take().value());
}

Result<LogHeader> read_header(std::string_view line, std::string& why) {
  const auto value = json::parse(line, why);
  if (!value) return errc::corrupt_data;
  json::Fields from(*value, why);
  const auto format = read_format(from, why);
  if (!format) return format.error();
  LogHeader header;
  header.format = *format;
  header.identity = read_identity(from);
  header.base = read_log_id(from, "baseIndex", "baseTerm");
  header.batch = from.u64("batch");
  header.kept_bytes = from.u64("keptBytes");
  if (!from.ok()) return errc::corrupt_data;
  return header;
}

Result<LogLine> read_line(std::string_view line, std::uint64_t format, NodeNames& names, std::string& why) {
  const auto value = json::parse(line, why);
  if (!value) return errc::corrupt_data;
  json::Fields from(*value, why);
  const BatchPlace place = read_place(from);
  if (from.ok() && !from.has("truncateFrom")) return read_entry(from, place, format, names);
  const LogIndex index{from.u64("truncateFrom")};
  if (!from.ok()) return errc::corrupt_data;
  return LogLine(TruncateLine{place, index});
}

}  // namespace libraft::readable::storage
