#include "storage/wal/intact_records.hpp"

#include <libraft/codec.hpp>

#include "storage/segment/salvage.hpp"
#include "storage/segment/scan.hpp"
#include "storage/wal/log_state.hpp"

namespace libraft::storage::wal {
namespace {

class RecordFinder {
 public:
  explicit RecordFinder(const Directory& directory) : directory_(directory) {}

  Expected<IntactRecords> find() {
    auto segments = directory_.segments();
    LIBRAFT_TRY(segments);
    found_.segments = *std::move(segments);
    Layout layout = Layout::packed;
    const auto visit = [&](const Place& place, const Record& record) {
      if (shows_alignment(record)) layout = Layout::aligned;
      return add(place, record);
    };
    for (const std::uint64_t number : found_.segments) {
      layout = Layout::packed;
      LIBRAFT_TRY(check_renamed(number));
      LIBRAFT_TRY(visit_intact_records(directory_, number, visit));
    }
    if (!found_.records.empty() && found_.records.back().place.segment == found_.segments.back()) {
      const auto is_clean = ends_cleanly(directory_, found_.records.back().end(), layout);
      LIBRAFT_TRY(is_clean);
      found_.ends_cleanly = *is_clean;
    }
    return std::move(found_);
  }

 private:
  /// A segment under a wrong name has no intact record. Its first one still says to which node it belongs.
  Expected<> check_renamed(std::uint64_t number) {
    auto file = directory_.open_segment(number, Access::damaged);
    if (!file) return unless_damage(file);
    std::string header(kHeaderBytes, '\0');
    if (const auto got = file->read_at(0, header); !got) return directory_.unreadable({number, 0}, got.error());
    if (claimed_segment(header) == number) return {};
    SegmentReader reader(*file, {claimed_segment(header), 0});
    const auto first = reader.next();
    if (!first) return unless_damage<void>(directory_.unreadable({number, 0}, first.error()));
    const auto head = unless_damage(checked_head(*first));
    return head.has_value() ? head : directory_.at({number, 0}, head.error());
  }

  Expected<SegmentHead> checked_head(const Record& record) {
    auto head = decode_head(record.data);
    if (head && !identity_) identity_ = head->identity;
    if (!head || head->identity == *identity_) return head;
    return failed(errc::identity_mismatch, "the file belongs to another node than the files before it");
  }

  /// Leaves out a record whose data is invalid, like a damaged one.
  Expected<> add(const Place& place, const Record& record) {
    const auto decoded = record.type == kPaddingRecord ? Expected<>{} : decode(place, record);
    if (!decoded.has_value()) return unless_damage(decoded);
    found_.records.push_back(
        {place, record.bytes, record.checksum, record.previous, record.id, record.type, record.begins_write});
    return {};
  }

  Expected<> decode(const Place& place, const Record& record) {
    const bool needs_index = record.is_entry() || record.type == RecordType::truncation;
    if (needs_index && record.id.index == LogIndex{}) return failed(errc::corrupt_data);
    switch (record.type) {
      case RecordType::segment: {
        const auto head = checked_head(record);
        LIBRAFT_TRY(head);
        found_.heads.emplace(place, *head);
        return {};
      }
      case RecordType::hard_state: {
        const auto hard_state = hard_state_in(record);
        if (hard_state) found_.hard_states.emplace(place, *hard_state);
        return hard_state ? Expected<>{} : failed(errc::corrupt_data);
      }
      case RecordType::configuration: {
        const auto configuration = decode_configuration(Bytes(record.data));
        if (configuration) found_.configurations.emplace(place, *configuration);
        return configuration ? Expected<>{} : failed_decoding(configuration.error(), {});
      }
      case RecordType::noop:
      case RecordType::command:
      case RecordType::truncation:
      case RecordType::start:
        return {};
    }
    return unknown_type(record);
  }

  const Directory& directory_;
  IntactRecords found_;
  std::optional<Identity> identity_;
};

}  // namespace

Expected<IntactRecords> find_intact_records(const Directory& directory) {
  return RecordFinder(directory).find();
}

}  // namespace libraft::storage::wal
