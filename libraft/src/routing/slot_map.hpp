// SlotMap: values with ids that are found in constant time. The memory of an erased value serves the next one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::routing {

/// An id consists of a position and a serial number, masked with `origin`. So a late answer finds no later value, also
/// after a restart. References stay valid until their value is erased.
template <class Value>
class SlotMap {
 public:
  explicit SlotMap(std::uint64_t origin) : origin_(origin) {}

  /// Returns the id.
  [[nodiscard]] std::uint64_t add(Value&& value) {
    if (unused_.empty()) grow();
    const std::uint32_t at = unused_.back();
    unused_.pop_back();
    values_[at] = std::move(value);
    if (++last_serial_ == 0) last_serial_ = 1;
    serials_[at] = last_serial_;
    return (std::uint64_t{last_serial_} << 32 | at) ^ origin_;
  }
  /// Returns null if the value was erased.
  [[nodiscard]] Value* find(std::uint64_t id) {
    const std::uint32_t at = position_of(id);
    const bool is_there = at < serials_.size() && serials_[at] != 0 && serials_[at] == (id ^ origin_) >> 32;
    return is_there ? &*values_[at] : nullptr;
  }
  void erase(std::uint64_t id) {
    const std::uint32_t at = position_of(id);
    serials_[at] = 0;
    values_[at].reset();
    unused_.push_back(at);
  }
  /// `visit` may erase its value.
  template <class Visit>
  void each(const Visit& visit) {
    for (std::size_t at = 0; at < serials_.size(); ++at) {
      if (serials_[at] != 0) visit(*values_[at]);
    }
  }
  [[nodiscard]] std::size_t size() const { return serials_.size() - unused_.size(); }
  /// Frees the memory of a burst that has ended.
  void shrink() {
    if (size() != 0 || serials_.size() <= kKept) return;
    values_.clear();
    serials_ = std::vector<std::uint32_t>();
    unused_ = std::vector<std::uint32_t>();
  }

 private:
  static constexpr std::size_t kKept = 1024;

  [[nodiscard]] std::uint32_t position_of(std::uint64_t id) const { return static_cast<std::uint32_t>(id ^ origin_); }
  void grow() {
    values_.emplace_back();
    serials_.push_back(0);
    unused_.push_back(static_cast<std::uint32_t>(serials_.size() - 1));
  }

  const std::uint64_t origin_;
  std::deque<std::optional<Value>> values_;
  std::vector<std::uint32_t> serials_;  // zero for an unused position
  std::vector<std::uint32_t> unused_;
  std::uint32_t last_serial_ = 0;
};

}  // namespace libraft::routing
