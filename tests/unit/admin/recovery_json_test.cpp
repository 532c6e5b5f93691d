#include "admin/recovery_json.hpp"

#include "support/catch.hpp"

#include <chrono>
#include <string>

namespace libraft::admin {

TEST_CASE("a plan lists the groups with one survivor and reason together, and is read again without its reasons") {
  const Labels labels(nullptr);
  RecoveryPlan plan{{{1}, {2}},
                    {{3}},
                    {{{0}, {1}, "newest"},
                     {{1}, {1}, "newest"},
                     {{2}, {1}, "newest"},
                     {{3}, {2}, "newest"},
                     {{4}, {}, "no data"},
                     {{5}, {1}, "newest"}},
                    {{{1}, {2}, {3}, {4}, {5}}, {{1}, {2}}, std::chrono::seconds(8)}};
  const std::string text = plan_json(plan, labels);
  CHECK(text == R"({"ok":true,"answering":["1","2"],"lost":["3"],"recoveries":[)"
                R"({"placement":true,"survivor":"1","reason":"Newest."},)"
                R"({"groups":"1-2,5","survivor":"1","reason":"Newest."},)"
                R"({"groups":"3","survivor":"2","reason":"Newest."},{"groups":"4","reason":"No data."}],)"
                R"("groups":"1-5","alive":["1","2"],"timeoutMs":8000})");

  ChangeRequest asked(labels, {});
  const RecoveryPlan repeated = read_plan(text, asked);
  CHECK_FALSE(asked.refusal());
  for (GroupRecovery& each : plan.groups) each.reason.clear();
  CHECK(plan_json(repeated, labels) == plan_json(plan, labels));
}

TEST_CASE("a plan that could be misread is refused") {
  const Labels labels(nullptr);
  const auto with = [](const std::string& recoveries) {
    return R"({"answering":["1"],"lost":[],"groups":"","recoveries":)" + recoveries + "}";
  };
  for (const std::string& body :
       {std::string("{}"), std::string("["), std::string(R"({"answering":[1],"lost":[],"groups":"","recoveries":[]})"),
        with("7"), with("[7]"), with(R"([{"survivor":"1"}])"), with(R"([{"placement":true,"groups":"1"}])"),
        with(R"([{"groups":"1,024"}])"), with(R"([{"groups":"1","survivors":"1"}])"),
        with(R"([{"groups":"1","survivor":1}])"), with(R"([{"groups":"1-3"},{"groups":"3"}])"),
        with(R"([{"groups":"1"},{"groups":"2-1000001"}])")}) {
    CAPTURE(body);
    ChangeRequest asked(labels, {});
    static_cast<void>(read_plan(body, asked));
    CHECK(asked.refusal());
  }
}

}  // namespace libraft::admin
