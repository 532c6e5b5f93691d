// Overloaded: several lambdas as one visitor for std::visit.
#pragma once

namespace libraft::base {

template <class... Functions>
struct Overloaded : Functions... {
  using Functions::operator()...;
};

}  // namespace libraft::base
