// The name that a violation shows beside the code of its invariant.
#include "checks/invariant_names.hpp"
#include "support/catch.hpp"

#include <libraft/testkit/simulate.hpp>

#include <string>

namespace libraft::testkit {
namespace {

std::string report_of_broken(const std::string& invariant) {
  SimulateReport report;
  report.violations.push_back({7, invariant, "it broke", "sim --seed 7", {}, 0});
  const std::string text = to_text(report);
  return text.substr(text.find("VIOLATION"));
}

TEST_CASE("the name of an invariant stands between its code and the sentence") {
  CHECK(with_invariant_name("iS1") == "iS1 (election safety)");
  CHECK(with_invariant_name("iS10") == "iS10 (newest configuration applies)");
  CHECK(with_invariant_name("iS6: node 2: too early") == "iS6 (leader commit rule): node 2: too early");
}

TEST_CASE("a text that does not begin with the code of an invariant gets no name") {
  for (const std::string text : {"", ":", "iS", "core", "threw: out of paper", "iS1x: mine", "mine: iS1: nested"}) {
    CHECK(with_invariant_name(text) == text);
  }
}

TEST_CASE("a report shows the name of an invariant if it has one") {
  const std::string rest = " by seed 7\n  it broke\n  The run has 0 faults:\n  repeat it with: sim --seed 7\n";
  CHECK(report_of_broken("iS4") == "VIOLATION of iS4 (committed entries stay)" + rest);
  CHECK(report_of_broken("core") == "VIOLATION of core" + rest);
}

}  // namespace
}  // namespace libraft::testkit
