#include "transport/tcp/buffer_pool.hpp"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

namespace libraft::transport {

std::size_t BufferPool::capacity_for(std::size_t size) {
  if (size < kBufferBytesMin) return size;
  const std::size_t step = std::bit_floor(size) / 4;
  return (size + step - 1) / step * step;
}

std::optional<std::string> BufferPool::take(std::size_t size) {
  const std::size_t capacity = capacity_for(size);
  const std::lock_guard lock(mutex_);
  // A standard library may give a string a few more bytes than asked.
  const auto found = std::find_if(unused_.rbegin(), unused_.rend(), [&](const std::string& buffer) {
    return buffer.capacity() >= size && buffer.capacity() <= capacity + 64;
  });
  if (found == unused_.rend()) return std::nullopt;
  std::string buffer = std::move(*found);
  unused_.erase(std::next(found).base());
  unused_bytes_ -= buffer.capacity();
  return buffer;
}

Bytes BufferPool::share(std::string buffer) {
  const auto give_back = [pool = weak_from_this()](std::string* used) {
    const std::unique_ptr<std::string> owned(used);
    if (const auto alive = pool.lock()) alive->put(std::move(*owned));
  };
  return Bytes::sharing(std::shared_ptr<const std::string>(new std::string(std::move(buffer)), give_back));
}

void BufferPool::put(std::string buffer) noexcept {
  buffer.clear();
  const std::lock_guard lock(mutex_);
  unused_bytes_ += unused_.emplace_back(std::move(buffer)).capacity();
  while (unused_bytes_ > kBytesMax) {
    unused_bytes_ -= unused_.front().capacity();
    unused_.pop_front();
  }
}

}  // namespace libraft::transport
