// The trailer of a snapshot: data of the library behind the state of the user. See docs/internals/formats.md.
#pragma once

#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace libraft::node {

/// Returns a task that writes `state` and then `trailer`. An empty trailer is left out, unless the state ends like one.
/// So the snapshots of a service without sessions contain only its own bytes.
[[nodiscard]] std::unique_ptr<SnapshotTask> with_trailer(std::unique_ptr<SnapshotTask> state, std::string trailer);

/// A placeholder is a stored snapshot without a state, because a DurableState has it. It begins with these bytes. The
/// first part takes the place of the state. The second begins the trailer, and no sessions begin like that.
inline constexpr std::string_view kPlaceholderHead =
    "\xffraft: no state here\n\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff";

/// Returns the bytes of a placeholder whose trailer has `sessions`.
[[nodiscard]] std::string placeholder_with(std::string_view sessions);
[[nodiscard]] Result<bool> is_placeholder(SnapshotReader& snapshot);

struct Trailer {
  Bytes data;                    ///< empty if there is none
  std::uint64_t state_size = 0;  ///< the bytes before it
  bool is_of_placeholder = false;
};
/// Returns `errc::corrupt_data` if the trailer is damaged.
[[nodiscard]] Result<Trailer> read_trailer(SnapshotReader& snapshot);

/// Shows only the state of a snapshot.
class StateReader final : public SnapshotReader {
 public:
  StateReader(SnapshotReader& whole, std::uint64_t state_size) : whole_(whole), meta_(whole.meta()) {
    meta_.size = state_size;
  }

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  [[nodiscard]] Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override;
  [[nodiscard]] bool stop_requested() const override { return whole_.stop_requested(); }

 private:
  SnapshotReader& whole_;
  SnapshotMeta meta_;
};

}  // namespace libraft::node
