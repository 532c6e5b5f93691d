// PriorityWorkload: gives the members priorities and metadata, at the start and while the cluster runs.
//
//   iL17 in a healed cluster, a voter with the highest priority leads
//
// The specification checks that the attributes change only as requested (iS11).
#include "run/workloads/workload.hpp"
#include "simulation/node_access.hpp"

#include <libraft/configuration.hpp>

#include <chrono>
#include <string>
#include <vector>

namespace libraft::testkit {
namespace {

class PriorityWorkload final : public Workload {
 public:
  explicit PriorityWorkload(Cluster& cluster) : Workload(cluster, Purpose::priorities) {
    pause_ = random_.log_between(std::chrono::milliseconds(500), std::chrono::seconds(20));
    if (random_.chance(500000)) return;
    for (const NodeId id : cluster_.ids()) {
      const MemberUpdate drawn = draw_update(id);
      first_.push_back({id, drawn.priority.value_or(1), drawn.metadata.value_or("")});
    }
  }

  void adjust(NodeOptions& options) const override {
    if (options.bootstrap) options.bootstrap->attributes = first_;
  }
  void begin() override {
    after(pause_, [this] {
      const NodeId leader = simulation_.leader();
      const NodeId at = leader == NodeId{} || random_.chance(100000) ? any_node(random_) : leader;
      const MemberUpdate update = draw_update(random_.chance(300000) ? at : any_node(random_));
      if (cluster_.is_up(at)) {
        node_of(simulation_, at)
            .update_member(update, std::chrono::seconds(1),
                           detail::make_completion<std::error_code>([](std::error_code) {}));
      }
      begin();
    });
  }

 private:
  [[nodiscard]] MemberUpdate draw_update(NodeId id) {
    MemberUpdate update{id};
    if (random_.chance(800000)) update.priority = static_cast<std::uint32_t>(random_.below(4));
    if (random_.chance(400000)) update.metadata = std::string(random_.below(12), static_cast<char>(random_.draw()));
    return update;
  }

  Duration pause_{};
  std::vector<MemberAttributes> first_;
};

}  // namespace

std::unique_ptr<Workload> priority_workload(Cluster& cluster) {
  return std::make_unique<PriorityWorkload>(cluster);
}

}  // namespace libraft::testkit
