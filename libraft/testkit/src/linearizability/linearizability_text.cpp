// The text format of a history. Each operation is a line of seven words:
//
//     CLIENT put|get|delete KEY VALUE ok|failed|unknown INVOKED RESPONDED
#include <libraft/testkit/linearizability.hpp>

#include <algorithm>
#include <charconv>
#include <map>

namespace libraft::testkit {
namespace {

using Kind = HistoryOperation::Kind;
using Outcome = HistoryOperation::Outcome;

std::vector<std::string_view> words_of(std::string_view line) {
  std::vector<std::string_view> words;
  while (true) {
    const std::size_t begin = line.find_first_not_of(" \t");
    if (begin == std::string_view::npos || line[begin] == '#') return words;
    line.remove_prefix(begin);
    const std::size_t end = std::min(line.find_first_of(" \t"), line.size());
    words.push_back(line.substr(0, end));
    line.remove_prefix(end);
  }
}

/// Decodes percent escapes, such as %20 for a space.
bool decode(std::string_view word, std::string& text) {
  text.clear();
  while (!word.empty()) {
    if (word[0] != '%') {
      text += word[0];
      word.remove_prefix(1);
      continue;
    }
    unsigned int code = 0;
    if (word.size() < 3) return false;
    const auto [end, error] = std::from_chars(word.data() + 1, word.data() + 3, code, 16);
    if (error != std::errc{} || end != word.data() + 3) return false;
    text += static_cast<char>(static_cast<unsigned char>(code));
    word.remove_prefix(3);
  }
  return true;
}

bool read_time(std::string_view word, std::int64_t& time) {
  const char* const end = word.data() + word.size();
  const auto result = std::from_chars(word.data(), end, time);
  // The smallest and the largest number have a special meaning: kBeforeAll and kNeverEnds.
  return result.ec == std::errc{} && result.ptr == end && time > INT64_MIN && time < INT64_MAX;
}

std::string lowered(std::string_view word) {
  std::string lower(word);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

/// Returns false if `word` is none of `names`.
template <class Value>
bool read_name(std::string_view word, const std::map<std::string, Value>& names, Value& value) {
  const auto found = names.find(lowered(word));
  if (found != names.end()) value = found->second;
  return found != names.end();
}

std::string read_times(std::string_view from, std::string_view to, HistoryOperation& operation) {
  if (!read_time(from, operation.invoked)) return "the sixth word must be a whole number, the time of the invocation";
  if (operation.outcome == Outcome::unknown && to == "-") return {};
  if (!read_time(to, operation.responded)) return "the seventh word must be a whole number, the time of the response";
  if (operation.responded < operation.invoked) return "the response must not be earlier than the invocation";
  return {};
}

std::string read_operation(const std::vector<std::string_view>& words, HistoryOperation& operation) {
  static const std::map<std::string, Kind> kKinds{{"put", Kind::put}, {"get", Kind::get}, {"delete", Kind::erase}};
  static const std::map<std::string, Outcome> kOutcomes{
      {"ok", Outcome::ok}, {"failed", Outcome::failed}, {"unknown", Outcome::unknown}};
  if (words.size() != 7) return "an operation must have seven words";
  operation.client = words[0];
  if (!read_name(words[1], kKinds, operation.kind)) return "the second word must be put, get or delete";
  if (!decode(words[2], operation.key)) return "a percent sign must be followed by two hexadecimal digits";
  if (words[3] != "-") {
    std::string value;
    if (!decode(words[3], value)) return "a percent sign must be followed by two hexadecimal digits";
    operation.value = std::move(value);
  }
  if (operation.kind == Kind::put && !operation.value) return "a put must have a value";
  if (operation.kind == Kind::erase && operation.value) return "the value of a delete must be -";
  if (!read_name(words[4], kOutcomes, operation.outcome)) return "the fifth word must be ok, failed or unknown";
  return read_times(words[5], words[6], operation);
}

}  // namespace

std::string parse_history(std::string_view text, std::vector<HistoryOperation>& history) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) return "The history is UTF-16. Save it as UTF-8.";
  for (std::uint64_t line = 1; !text.empty(); ++line) {
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);  // a byte order mark, also that of an appended file
    const std::size_t end = std::min(text.find_first_of("\r\n"), text.size());
    const std::vector<std::string_view> words = words_of(text.substr(0, end));
    text.remove_prefix(std::min(end + (text.substr(end).starts_with("\r\n") ? 2 : 1), text.size()));
    if (words.empty()) continue;
    HistoryOperation operation;
    operation.id = line;
    if (const std::string error = read_operation(words, operation); !error.empty())
      return "Line " + std::to_string(line) + ": " + error + ".";
    history.push_back(std::move(operation));
  }
  return {};
}

}  // namespace libraft::testkit
