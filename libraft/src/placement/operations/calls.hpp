// Calls: the open calls of the placement on this host.
#pragma once

#include "placement/context.hpp"
#include "placement/operations/operations.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {

/// Invariant: an operation sees only maps that were read after it had begun.
class Calls {
 public:
  using Request = std::variant<Operation, LifeStep>;

  explicit Calls(const Context& context) : context_(context) {}

  /// Waits for the outcome. Whoever sets `end` earlier drops the call.
  [[nodiscard]] task::Task<Expected<>> run(Request request, Duration timeout, task::Future<Expected<>> end);
  [[nodiscard]] bool is_empty() const { return open_.empty(); }
  /// Returns the first recovery that waits.
  [[nodiscard]] std::optional<LifeStep> recovery() const;

  /// Call it before each read of the map.
  void begin_round() { read_for_ = next_number_; }
  /// The read has failed for this reason.
  void wait_for_map(const std::string& reason);
  /// Ends the operations that are done, and adds the commands of the others. `problem` holds this host up.
  void advance_all(const ClusterMap& map, const std::set<NodeId>& unreachable, const std::string& problem,
                   std::vector<Command>& commands);
  /// The host has tried to recover its placement, or to give way.
  void on_replaced(const LifeStep& step, const Expected<>& outcome);
  /// The host no longer serves. One that a stranger has stopped `may_give_way` still.
  void refuse(const Failure& reason, bool may_give_way);
  void end_all(const Failure& reason);

 private:
  struct Call {
    Request request;
    task::Future<Expected<>> end;
    std::string waits_for = "waiting for the placement group";
    std::optional<LogIndex> cancelled = {};  ///< of the map that it has seen last

    [[nodiscard]] bool is(LifeStep::Kind kind) const {
      return std::holds_alternative<LifeStep>(request) && std::get<LifeStep>(request).kind == kind;
    }
    template <class Kind>
    [[nodiscard]] const Kind* operation() const {
      return std::get_if<Kind>(std::get_if<Operation>(&request));
    }
  };
  using Ending = std::optional<Expected<>>;

  /// Ends each call for which `ending_of` has a value.
  void end_each(const std::function<Ending(std::uint64_t, Call&)>& ending_of);

  const Context& context_;
  std::map<std::uint64_t, Call> open_;  // by their numbers
  std::uint64_t next_number_ = 0;
  std::uint64_t read_for_ = 0;  // the calls with lower numbers were there before the read of this round
};

}  // namespace libraft::placement
