// History: the checks of a single cluster, for one history of a group.
#pragma once

#include "checks/checks.hpp"

#include <libraft/testkit/fault_file_system.hpp>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

struct History {
  /// `make` may return null.
  History(const std::function<std::unique_ptr<Model>(FaultFileSystem&)>& make, CheckOptions options)
      : model(make(model_files)), checks(with_model(std::move(options))) {}

  [[nodiscard]] bool has_first_voters(const std::vector<Peer>& voters) const {
    const auto is_same = [](const Peer& a, const Peer& b) { return a.id == b.id; };
    return std::is_permutation(voters.begin(), voters.end(), first_voters.begin(), first_voters.end(), is_same);
  }

  FaultFileSystem model_files;
  const std::unique_ptr<Model> model;
  Checks checks;
  std::vector<Peer> first_voters;  ///< empty if it has begun with data
  bool is_checked = true;

 private:
  [[nodiscard]] CheckOptions with_model(CheckOptions options) const {
    options.model = model.get();
    return options;
  }
};

}  // namespace libraft::testkit::placed
