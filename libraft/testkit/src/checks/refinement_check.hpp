// RefinementCheck: checks that the specification allows each step of each core (iS11).
#pragma once

#include "checks/ledger.hpp"
#include "specification/specification.hpp"

#include <map>

namespace libraft::testkit {

class RefinementCheck final : public Check {
 public:
  using Check::Check;

  void on_core_started(NodeId node, const CoreOptions& options, const CoreStart& start,
                       const CoreStatus& status) override {
    nodes_.insert_or_assign(node, Specification(options, start, status));
  }

  void on_core_step(NodeId node, const node::CoreStep& step) override {
    if (auto objection = nodes_.at(node).judge(step)) report("iS11", node, *std::move(objection));
  }

 private:
  std::map<NodeId, Specification> nodes_;  // since the last start
};

}  // namespace libraft::testkit
