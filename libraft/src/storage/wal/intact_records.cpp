#include "storage/wal/intact_records.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <fmt/format.h>

#include <utility>

#include "storage/segment/fault.hpp"
#include "storage/segment/reader.hpp"
#include "storage/segment/salvage.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::wal {
namespace {

class RecordFinder {
 public:
  RecordFinder(FileSystem& files, const std::string& folder) : files_(files), folder_(folder) {}

  Result<IntactRecords> find(std::string& why) {
    auto segments = list_segments(files_, folder_);
    if (!segments) {
      why = folder_ + ": " + segments.error().message();
      return segments.error();
    }
    found_.segments = *std::move(segments);
    for (const std::uint64_t number : found_.segments) {
      const std::string path = folder_ + "/" + segment_name(number);
      const auto error = search(path, number);
      if (!error || as_damage(error) == errc::corrupt_data) continue;
      why = path + ": " + (refusal_.empty() ? error.message() : refusal_);
      return error;
    }
    return std::move(found_);
  }

 private:
  std::error_code search(const std::string& path, std::uint64_t number) {
    found_.ends_cleanly = false;
    const auto file = open_damaged(files_, path);
    const auto size = file ? (*file)->size() : file.error();
    if (!size) return size.error();
    if (const auto error = check_renamed(**file, *size, number)) return error;
    Layout layout = Layout::packed;
    const auto visit = [&](const Place& place, const Record& record) {
      if (shows_alignment(record)) layout = Layout::aligned;
      return add(place, record);
    };
    if (const auto error = visit_intact_records(**file, *size, number, visit)) return error;
    if (found_.records.empty() || found_.records.back().place.segment != number) return {};
    const auto is_clean = is_clean_end(**file, found_.records.back().end(), layout);
    found_.ends_cleanly = is_clean && *is_clean;
    return is_clean.error();
  }

  /// A segment under a wrong name has no intact record. Its first one still says to which node it belongs.
  std::error_code check_renamed(File& file, std::uint64_t size, std::uint64_t number) {
    std::string header(kHeaderBytes, '\0');
    if (const auto got = file.read_at(0, header); !got) return got.error();
    if (claimed_segment(header) == number) return {};
    SegmentReader reader(file, size, {claimed_segment(header), 0});
    const auto first = reader.next();
    if (!first || !*first) return first.error();
    const auto head = checked_head(**first);
    return head.error() == errc::corrupt_data ? std::error_code{} : head.error();
  }

  Result<SegmentHead> checked_head(const Record& record) {
    std::string why;
    auto head = decode_head(record.data, why);
    if (head.error() == errc::unsupported_version) refusal_ = why;
    if (!head) return head;
    if (!identity_) identity_ = head->identity;
    if (head->identity == *identity_) return head;
    refusal_ = "the file belongs to another node than the files before it";
    return errc::identity_mismatch;
  }

  /// Leaves out a record whose data is invalid, like a damaged one.
  std::error_code add(const Place& place, const Record& record) {
    const auto is_valid = decode(place, record);
    if (!is_valid || !*is_valid) return is_valid.error();
    found_.records.push_back(
        {place, record.bytes, record.checksum, record.previous, record.id, record.type, record.begins_write});
    return {};
  }

  Result<bool> decode(const Place& place, const Record& record) {
    if ((record.is_entry() || record.type == RecordType::truncation) && record.id.index == LogIndex{}) return false;
    if (record.type == kPaddingRecord) return true;
    switch (record.type) {
      case RecordType::segment: {
        auto head = checked_head(record);
        if (!head && head.error() != errc::corrupt_data) return head.error();
        return head && found_.heads.emplace(place, *std::move(head)).second;
      }
      case RecordType::hard_state: {
        const auto vote = decode_vote(record.data);
        return vote && found_.hard_states.emplace(place, HardState{record.id.term, *vote}).second;
      }
      case RecordType::configuration: {
        auto configuration = decode_configuration(Bytes(record.data));
        return configuration && found_.configurations.emplace(place, *std::move(configuration)).second;
      }
      case RecordType::noop:
      case RecordType::command:
      case RecordType::truncation:
      case RecordType::start:
        return true;
    }
    refusal_ = fmt::format("byte {}: the record has the unknown type {}. A newer release of libraft wrote this file",
                           place.offset, static_cast<int>(record.type));
    return errc::unsupported_version;
  }

  FileSystem& files_;
  const std::string& folder_;
  IntactRecords found_;
  std::optional<Identity> identity_;
  std::string refusal_;
};

}  // namespace

std::error_code visit_intact_records(File& file, std::uint64_t size, std::uint64_t segment,
                                     const IntactVisitor& visit) {
  SegmentReader reader(file, size, {segment, 0});
  for (bool has_more = true; has_more;) {
    const Place place = reader.place();
    const auto record = reader.next();
    if (!record) return record.error();
    if (*record) {
      if (const auto error = visit(place, **record)) return error;
      continue;
    }
    const auto skipped = reader.skip_damage();
    if (!skipped) return skipped.error();
    has_more = *skipped;
  }
  return {};
}

Result<IntactRecords> find_intact_records(FileSystem& files, const std::string& folder, std::string& why) {
  return RecordFinder(files, folder).find(why);
}

}  // namespace libraft::wal
