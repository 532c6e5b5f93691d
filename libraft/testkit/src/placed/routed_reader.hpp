// RoutedReader: follows the feed of one group through the routers of the hosts.
//
//   iM11 the feed delivers each executed write once and in order, and an empty batch only to a reader that lacks none
#pragma once

#include "placed/fleet.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <system_error>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT RoutedReader {
 public:
  RoutedReader(Fleet& fleet, GroupId group)
      : fleet_(fleet), group_(group), random_(fleet.stage.stream(Draws::readers)) {}

  /// Takes the result of the last read, and begins another one on any host. After `compacted`, it skips the gap.
  void tend();
  /// Reads until a batch is empty. Returns the first error.
  [[nodiscard]] std::error_code catch_up(SimulatedHost& through);
  /// Continues behind all that any replica has applied.
  void skip();
  /// Reports its position, if its group is Stage::held_group.
  void hold(SimulatedHost& through) const;

 private:
  struct Read {
    const SimulatedHost& host;
    std::uint64_t life = 0;
    TimePoint begun_at;
    bool has_ended = false;
    std::error_code error = {};
    CommandBatch batch = {};
  };

  [[nodiscard]] std::shared_ptr<Read> begin(SimulatedHost& through);
  void take(const Read& read);

  Fleet& fleet_;
  const GroupId group_;
  RandomStream random_;
  LogIndex next_{1};
  std::optional<StateId> state_ = 0;  // after the writes that it has got; nullopt after a gap
  std::shared_ptr<Read> open_;
};

}  // namespace libraft::testkit::placed
