#include "run/workloads/priority_workload.hpp"

#include "simulation/node_access.hpp"

#include <algorithm>
#include <chrono>
#include <string>

namespace libraft::testkit {

PriorityWorkload::PriorityWorkload(Parts parts) : Workload(std::move(parts), Purpose::priorities) {
  pause_ = random_.log_between(std::chrono::milliseconds(500), std::chrono::seconds(20));
  if (random_.chance(500000)) return;
  for (const NodeId id : run_.cluster.ids()) {
    const MemberUpdate drawn = draw_update(id);
    first_.push_back({id, drawn.priority.value_or(1), drawn.metadata.value_or("")});
  }
}

void PriorityWorkload::adjust(NodeOptions& options) const {
  if (options.bootstrap) options.bootstrap->attributes = first_;
}

MemberUpdate PriorityWorkload::draw_update(NodeId id) {
  MemberUpdate update{id};
  if (random_.chance(800000)) update.priority = static_cast<std::uint32_t>(random_.below(4));
  if (random_.chance(400000)) update.metadata = std::string(random_.below(12), static_cast<char>(random_.draw()));
  return update;
}

void PriorityWorkload::begin() {
  after(pause_, [this] {
    const NodeId leader = simulation().leader();
    const NodeId at = leader == NodeId{} || random_.chance(100000) ? any_node() : leader;
    const MemberUpdate update = draw_update(random_.chance(300000) ? at : any_node());
    if (run_.cluster.is_up(at)) {
      node_of(simulation(), at)
          .update_member(update, std::chrono::seconds(1),
                         detail::make_completion<std::error_code>([](std::error_code) {}));
    }
    begin();
  });
}

bool has_highest_priority(const Configuration& members, NodeId leader) {
  return leader != NodeId{} && std::none_of(members.voters.begin(), members.voters.end(), [&](const Peer& voter) {
           return attributes_of(members, voter.id).priority > attributes_of(members, leader).priority;
         });
}

}  // namespace libraft::testkit
