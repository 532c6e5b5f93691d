#include "node/state/snapshot_trailer.hpp"

#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "base/to_size.hpp"
#include "codec/writer.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace libraft::node {
namespace {

constexpr std::string_view kTrailerMagic = "\xffraft-s1";
/// The size of the data, their checksum, and the magic number.
constexpr std::size_t kTrailerFootBytes = 2 * sizeof(std::uint64_t) + kTrailerMagic.size();
constexpr std::size_t kPlaceholderStateBytes = kPlaceholderHead.find('\n') + 1;
constexpr std::string_view kPlaceholderMark = kPlaceholderHead.substr(kPlaceholderStateBytes);

std::string foot_of(std::string_view trailer) {
  std::string foot;
  codec::Writer out(foot);
  out.fixed(trailer.size());
  out.fixed(base::digest64(trailer));
  out.bytes(kTrailerMagic);
  return foot;
}

class TrailerTask final : public SnapshotTask {
 public:
  TrailerTask(std::unique_ptr<SnapshotTask> state, std::string trailer)
      : state_(std::move(state)), trailer_(std::move(trailer)) {}

  std::error_code save(SnapshotSink& sink, const StopFlag& stop) override {
    EndKeeper keeper(sink);
    if (const auto error = state_->save(keeper, stop)) return error;
    if (trailer_.empty() && keeper.end != kTrailerMagic) return {};
    if (const auto error = sink.write(trailer_)) return error;
    return sink.write(foot_of(trailer_));
  }

 private:
  struct EndKeeper final : SnapshotSink {
    explicit EndKeeper(SnapshotSink& target) : sink(target) {}
    std::error_code write(std::string_view bytes) override {
      end += bytes.substr(bytes.size() - std::min(bytes.size(), kTrailerMagic.size()));
      end.erase(0, end.size() - std::min(end.size(), kTrailerMagic.size()));
      return sink.write(bytes);
    }
    SnapshotSink& sink;
    std::string end;  // the last bytes
  };

  const std::unique_ptr<SnapshotTask> state_;
  const std::string trailer_;
};

Result<std::string> read_exactly(SnapshotReader& snapshot, std::uint64_t offset, std::uint64_t count) {
  std::string bytes(base::to_size(count), '\0');
  const auto got = snapshot.read_at(offset, bytes);
  if (!got) return got.error();
  if (*got != count) return errc::corrupt_data;
  return bytes;
}

}  // namespace

std::unique_ptr<SnapshotTask> with_trailer(std::unique_ptr<SnapshotTask> state, std::string trailer) {
  return std::make_unique<TrailerTask>(std::move(state), std::move(trailer));
}

std::string placeholder_with(std::string_view sessions) {
  std::string bytes(kPlaceholderHead);
  bytes += sessions;
  return bytes += foot_of(std::string_view(bytes).substr(kPlaceholderStateBytes));
}

Result<bool> is_placeholder(SnapshotReader& snapshot) {
  const std::uint64_t size = snapshot.meta().size;
  if (size < kPlaceholderHead.size() + kTrailerFootBytes) return false;
  const auto head = read_exactly(snapshot, 0, kPlaceholderHead.size());
  if (!head) return head.error();
  if (*head != kPlaceholderHead) return false;
  // A state can begin with any bytes, but cannot pass for the trailer.
  const auto foot = read_exactly(snapshot, size - kTrailerFootBytes, kTrailerFootBytes);
  if (!foot) return foot.error();
  return foot->ends_with(kTrailerMagic) &&
         base::get_number(*foot, 0) == size - kTrailerFootBytes - kPlaceholderStateBytes;
}

Result<Trailer> read_trailer(SnapshotReader& snapshot) {
  const std::uint64_t size = snapshot.meta().size;
  if (size < kTrailerFootBytes) return Trailer{{}, size};
  const std::uint64_t foot_at = size - kTrailerFootBytes;
  const auto foot = read_exactly(snapshot, foot_at, kTrailerFootBytes);
  if (!foot) return foot.error();
  if (!foot->ends_with(kTrailerMagic)) return Trailer{{}, size};
  const std::uint64_t count = base::get_number(*foot, 0);
  if (count > foot_at) return errc::corrupt_data;
  auto data = read_exactly(snapshot, foot_at - count, count);
  if (!data) return data.error();
  if (base::digest64(*data) != base::get_number(*foot, sizeof count)) return errc::corrupt_data;
  const bool is_of_placeholder = data->starts_with(kPlaceholderMark);
  if (is_of_placeholder) data->erase(0, kPlaceholderMark.size());
  return Trailer{Bytes(*std::move(data)), foot_at - count, is_of_placeholder};
}

Result<std::size_t> StateReader::read_at(std::uint64_t offset, std::span<char> into) {
  if (offset >= meta_.size) return std::size_t{0};
  const auto count =
      whole_.read_at(offset, into.first(base::to_size(std::min<std::uint64_t>(into.size(), meta_.size - offset))));
  if (!count || offset + *count < meta_.size) return count;
  // A CheckedSnapshot compares the digest at the very end. The state machine must learn of damage before it commits.
  const auto rest = read_exactly(whole_, meta_.size, whole_.meta().size - meta_.size);
  return rest ? count : rest.error();
}

}  // namespace libraft::node
