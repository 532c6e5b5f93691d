#include "storage/segment/manifest.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <utility>

#include "base/digest.hpp"
#include "base/little_endian.hpp"

namespace libraft::wal {
namespace {

constexpr std::uint64_t kMarkVersion = 1;
constexpr std::size_t kNumberBytes = 8;

class MarkEncoder {
 public:
  void number(std::uint64_t value) {
    out.resize(out.size() + kNumberBytes);
    base::put_number(out.data() + out.size() - kNumberBytes, value);
  }
  void text(std::string_view value) {
    number(value.size());
    out += value;
  }
  void id(const LogId& value) {
    number(value.index.value);
    number(value.term.value);
  }
  void configuration(const Configuration& value) {
    std::string bytes;
    encode(value, bytes);
    text(bytes);
  }
  void mark(const std::optional<Mark>& value) {
    number(value ? 1 : 0);
    if (!value) return;
    for (const Place& place : {value->begin, value->end}) {
      number(place.segment);
      number(place.offset);
    }
    number(value->checksum);
    text(encode_head(value->head));
    number(value->term_runs.size());
    for (const LogId& run : value->term_runs) id(run);
    number(value->configurations.size());
    for (const ConfigurationAt& each : value->configurations) {
      id(each.at);
      configuration(each.value);
    }
    configuration(value->side.genesis);
    id(value->side.loss.last);
    number(value->side.loss.is_suspected ? 1 : 0);
    text(value->side.memo);
  }

  std::string out;
};

/// Invariant: after the first error, is_valid() stays false and all values are empty.
class MarkDecoder {
 public:
  explicit MarkDecoder(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] bool is_valid() const { return is_valid_; }
  [[nodiscard]] std::string_view rest() const { return rest_; }

  std::uint64_t number() {
    const std::string_view bytes = take(kNumberBytes);
    return is_valid_ ? base::get_number(bytes, 0) : 0;
  }

  std::optional<Mark> mark() {
    if (number() == 0) return std::nullopt;
    Mark value;
    value.begin = {number(), number()};
    value.end = {number(), number()};
    value.checksum = number();
    std::string why;
    value.head = checked(decode_head(text(), why));
    LogId last = value.head.start;
    for (std::uint64_t count = number(); count > 0 && is_valid_; --count) {
      value.term_runs.push_back(id());
      if (std::exchange(last, value.term_runs.back()).index >= value.term_runs.back().index) is_valid_ = false;
    }
    if (last.index != value.head.last.index) is_valid_ = false;
    for (std::uint64_t count = number(); count > 0 && is_valid_; --count) {
      value.configurations.push_back({id(), configuration()});
    }
    value.side.genesis = configuration();
    value.side.loss = {id(), number() != 0};
    value.side.memo = text();
    return value;
  }

 private:
  std::string_view take(std::uint64_t bytes) {
    if (bytes > rest_.size()) is_valid_ = false;
    if (!is_valid_) return {};
    return std::exchange(rest_, rest_.substr(bytes)).substr(0, bytes);
  }
  std::string_view text() { return take(number()); }
  LogId id() { return {LogIndex{number()}, Term{number()}}; }
  Configuration configuration() { return checked(decode_configuration(Bytes(text()))); }

  template <class Value>
  Value checked(Result<Value> result) {
    if (result) return *std::move(result);
    is_valid_ = false;
    return {};
  }

  std::string_view rest_;
  bool is_valid_ = true;
};

}  // namespace

Mark mark_of(const LogState& log, const Place& end, std::uint64_t checksum, const SideState& side) {
  const LogIndex first = next(log.head.start.index);
  const auto places = log.marks.between(first, first);
  const Place begin = places.empty() ? end : Place{places.front().file, places.front().offset};
  auto configurations = log.configurations.after({}, {});
  configurations.erase(configurations.begin());
  return {log.head, log.term_runs, std::move(configurations), begin, end, checksum, side};
}

std::string encode_mark_file(const MarkFile& file) {
  MarkEncoder encoder;
  encoder.number(0);
  encoder.number(kMarkVersion);
  encoder.number(file.sequence);
  encoder.mark(file.current);
  encoder.mark(file.rebuilt);
  if (file.current) encoder.out += file.current->appendix;
  base::put_number(encoder.out.data(), encoder.out.size() + kNumberBytes);
  // The checksum comes last, so that a write that finds no space for all bytes leaves no valid mark.
  encoder.number(base::digest64(encoder.out));
  return std::move(encoder.out);
}

std::uint64_t mark_file_bytes(std::string_view beginning) {
  return MarkDecoder(beginning).number();
}

Result<MarkFile> decode_mark_file(std::string_view bytes) {
  if (bytes.size() < 3 * kNumberBytes) return errc::corrupt_data;
  const std::string_view covered = bytes.substr(0, bytes.size() - kNumberBytes);
  if (base::digest64(covered) != base::get_number(bytes, covered.size())) return errc::corrupt_data;
  MarkDecoder decoder(covered.substr(kNumberBytes));
  if (decoder.number() != kMarkVersion) return errc::unsupported_version;
  MarkFile file{decoder.number(), decoder.mark(), decoder.mark()};
  if (!decoder.is_valid()) return errc::corrupt_data;
  if (file.current) file.current->appendix = decoder.rest();
  return file;
}

}  // namespace libraft::wal
