#include "json_storage/lines.hpp"

#include "base/to_size.hpp"

#include <algorithm>
#include <span>

namespace libraft::readable::storage {
namespace {

constexpr std::size_t kBlockBytes = 64u << 10u;

}  // namespace

Result<bool> LineScanner::fill() {
  const std::uint64_t at = buffer_offset_ + buffer_.size();
  if (at >= end_) return false;
  const std::size_t had = buffer_.size();
  // Doubles the buffer, so that a long line takes linear time.
  const auto wanted = std::min<std::uint64_t>(std::max(kBlockBytes, had), end_ - at);
  buffer_.resize(base::to_size(had + wanted));
  const auto got = file_->read_at(at, std::span<char>(buffer_).subspan(had));
  buffer_.resize(had + (got ? *got : 0));
  if (!got) return got.error();
  return *got > 0;
}

Result<bool> LineScanner::next(Line& line) {
  line = Line{offset(), 0, {}, false};
  std::size_t searched = consumed_;
  while (true) {
    const std::size_t found = buffer_.find('\n', searched);
    if (found != std::string::npos) {
      line.size += found + 1 - consumed_;
      line.text = std::string_view(buffer_).substr(consumed_, found - consumed_);
      line.whole = line.size <= kLineBytesMax;
      consumed_ = found + 1;
      return true;
    }
    // This erase() is cheap: it runs once for each block and moves only an incomplete line.
    buffer_.erase(0, consumed_);
    buffer_offset_ += consumed_;
    consumed_ = 0;
    searched = buffer_.size();
    if (searched > kLineBytesMax) {  // the line is damaged, so only find its end
      line.size += searched;
      buffer_offset_ += searched;
      buffer_.clear();
      searched = 0;
    }
    const auto more = fill();
    if (!more) return more.error();
    if (*more) continue;
    consumed_ = buffer_.size();
    line.size += consumed_;
    line.text = buffer_;
    return line.size > 0;
  }
}

}  // namespace libraft::readable::storage
