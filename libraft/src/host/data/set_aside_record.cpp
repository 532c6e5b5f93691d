#include "host/data/set_aside_record.hpp"

#include "base/digest.hpp"
#include "codec/fields.hpp"

namespace libraft::hosting {
namespace {

constexpr std::uint8_t kRecordVersion = 1;
constexpr std::size_t kChecksumBytes = 8;
constexpr std::size_t kReasonBytesMax = 4096;
constexpr CodecLimits kRecordLimits;

void record_fields(auto& io, codec::MaybeConst<SetAsideRecord> auto& record) {
  io.choice(record.step, SetAsideRecord::Step::recovering);
  io.varint(record.group.value, record.sequence, record.last.index.value, record.last.term.value);
  io.fixed(record.occupant.value, record.founder.value);
  io.boolean(record.is_forked, record.is_damaged, record.is_replayed, record.has_state);
  io.text(record.reason, kReasonBytesMax);
}

}  // namespace

std::string encode_record(const SetAsideRecord& record) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(kRecordVersion);
  record_fields(io, record);
  io.fixed(base::digest64(bytes));
  return bytes;
}

std::optional<SetAsideRecord> decode_record(std::string_view bytes) {
  const Bytes copy{std::string(bytes)};
  codec::Reader in(copy, kRecordLimits, nullptr);
  codec::Decoder io{in};
  if (in.byte("the version") != kRecordVersion) return std::nullopt;
  SetAsideRecord record;
  record_fields(io, record);
  const std::uint64_t checksum = in.fixed("the checksum");
  in.finish();
  if (in.failed() || checksum != base::digest64(bytes.substr(0, bytes.size() - kChecksumBytes))) return std::nullopt;
  return record;
}

}  // namespace libraft::hosting
