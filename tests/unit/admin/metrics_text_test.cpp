#include "admin/metrics_text.hpp"

#include "cluster_status.hpp"
#include "support/catch.hpp"

#include <chrono>

using namespace libraft;
using namespace std::chrono_literals;
using test::contains_text;

TEST_CASE_METHOD(test::ClusterStatus, "the metrics have a help text, a type and a value each") {
  Metrics metrics;
  metrics.proposals = 17;
  const std::string text = admin::metrics_text(status, metrics, labels);
  CHECK_THAT(text, contains_text("# HELP libraft_term The current term.\n# TYPE libraft_term gauge\nlibraft_term 5\n"));
  CHECK_THAT(text, contains_text("# TYPE libraft_proposals_total counter\nlibraft_proposals_total 17\n"));
  CHECK(text.find("libraft_follower") == std::string::npos);
  lead();
  CHECK_THAT(admin::metrics_text(status, metrics, labels),
             contains_text("libraft_follower_match_index{follower=\"n2\"} 71\n"
                           "libraft_follower_match_index{follower=\"n3\"} 71\n"));
  CHECK_THAT(admin::metrics_text(status, metrics, labels),
             contains_text("libraft_follower_round_trip_seconds{follower=\"n2\"} 0.00035\n"));
}

TEST_CASE_METHOD(test::ClusterStatus, "the classes of a histogram add up") {
  Metrics metrics;
  for (const Duration duration : {Duration(100us), Duration(101us), Duration(3ms), Duration(1h)}) {
    metrics.write_times.add(duration);
  }
  const std::string text = admin::metrics_text(status, metrics, labels);
  for (const char* line :
       {"# TYPE libraft_write_seconds histogram\n", "libraft_write_seconds_bucket{le=\"0.0001\"} 1\n",
        "libraft_write_seconds_bucket{le=\"0.00025\"} 2\n", "libraft_write_seconds_bucket{le=\"0.0025\"} 2\n",
        "libraft_write_seconds_bucket{le=\"0.005\"} 3\n", "libraft_write_seconds_bucket{le=\"5\"} 3\n",
        "libraft_write_seconds_bucket{le=\"+Inf\"} 4\n", "libraft_write_seconds_count 4\n"}) {
    CHECK_THAT(text, contains_text(line));
  }
}

TEST_CASE_METHOD(test::ClusterStatus, "quotes and line feeds in a name cannot break the metrics") {
  lead();
  names.learn(id("n2"), "a\"b\\c\nd", "");
  CHECK_THAT(admin::metrics_text(status, {}, labels),
             contains_text("libraft_follower_answers{follower=\"a\\\"b\\\\c\\\\x0ad\"} 1\n"));
}

TEST_CASE_METHOD(test::ClusterStatus, "the metrics report damage, repairs and abstentions") {
  Metrics metrics;
  metrics.damage_found = 3;
  metrics.repairs = 2;
  metrics.possible_losses = 1;
  metrics.session_filter_fill_ppm = 250'000;
  metrics.bytes_scrubbed = 4096;
  status.repair = "entry 7 is damaged";
  const std::string text = admin::metrics_text(status, metrics, labels);
  for (const char* line :
       {"\nlibraft_damage_found_total 3\n", "\nlibraft_repairs_total 2\n", "\nlibraft_scrubbed_bytes_total 4096\n",
        "\nlibraft_repairing 1\n", "\nlibraft_abstaining 0\n", "\nlibraft_possible_losses_total 1\n",
        "\nlibraft_session_filter_fill_ratio 0.25\n"}) {
    CHECK_THAT(text, contains_text(line));
  }
  std::swap(status.repair, status.abstention);
  CHECK_THAT(admin::metrics_text(status, metrics, labels), contains_text("\nlibraft_repairing 0\n"));
  CHECK_THAT(admin::metrics_text(status, metrics, labels), contains_text("\nlibraft_abstaining 1\n"));
}

TEST_CASE("the metrics show the volume and the certificate only if the node knows them") {
  libraft::Status status;
  const libraft::admin::Labels labels(nullptr);
  CHECK(libraft::admin::metrics_text(status, {}, labels).find("libraft_free_bytes") == std::string::npos);
  CHECK(libraft::admin::metrics_text(status, {}, labels).find("libraft_certificate") == std::string::npos);
  status.state = libraft::NodeState::running;
  status.space = libraft::DiskSpace{500, 70, 123};
  status.impairment = libraft::Impairment::no_space;
  status.certificate_expiry = std::chrono::sys_seconds(std::chrono::seconds(1900000000));
  const std::string text = libraft::admin::metrics_text(status, {}, labels);
  for (const char* line : {"free_bytes 500", "reserve_bytes 70", "data_bytes 123", "out_of_space 1", "stalled 0",
                           "certificate_expiry_timestamp_seconds 1900000000"}) {
    CHECK(text.find("\nlibraft_" + std::string(line) + "\n") != std::string::npos);
  }
}

TEST_CASE("the metrics of a host show what it has set aside, and whether it has a rival") {
  libraft::HostSummary summary;
  summary.set_aside = 3;
  summary.set_aside_bytes = 4096;
  const libraft::admin::Labels labels(nullptr);
  for (const char* line : {"replicas_set_aside 3", "set_aside_bytes 4096", "rival_placement 0"}) {
    CHECK(libraft::admin::metrics_text({1}, summary, labels).find("\nlibraft_" + std::string(line) + "\n") !=
          std::string::npos);
  }
  summary.rival = "host 2 has another placement";
  CHECK(libraft::admin::metrics_text({1}, summary, labels).find("\nlibraft_rival_placement 1\n") != std::string::npos);
}

TEST_CASE("the metrics of a host have the names of a node for each trouble of any group") {
  HostSummary summary;
  const admin::Labels labels(nullptr);
  const auto check = [&](const std::vector<std::string>& lines) {
    const std::string text = admin::metrics_text({1}, summary, labels);
    for (const std::string& line : lines) CHECK_THAT(text, contains_text("\nlibraft_" + line + "\n"));
  };
  check({"repairing 0", "abstaining 0", "stalled 0", "out_of_space 0", "divergences 0", "entries_to_apply 0"});
  for (const char* const name : {"libraft_free_bytes", "libraft_placement", "libraft_follower"})
    CHECK(admin::metrics_text({1}, summary, labels).find(name) == std::string::npos);

  summary.divergences = 2;
  for (const ProblemKind kind : {ProblemKind::repairing, ProblemKind::abstains, ProblemKind::no_space})
    summary.problems.push_back({kind, {1}, "", "", 5});
  check({R"(problem{kind="repairing",member="1"} 5)"});
  check({"clock_error_seconds 0"});
  summary.clock_error = -30s;
  summary.option_differences = {{{2}, "stamps_commands", "true", "false"}};
  check({"clock_error_seconds -30", R"(option_differs{follower="2",option="stamps_commands"} 1)"});
  summary.entries_to_apply = 9;
  summary.space = DiskSpace{500, 70};
  summary.followers[{2}].silent = 1;
  summary.followers[{3}] = {.relayed = 4, .behind = 2};
  summary.placement_voters = {{1}};
  summary.certificate_expiry = std::chrono::sys_seconds(1900000000s);
  check({"repairing 1", "abstaining 1", "stalled 0", "out_of_space 1", "divergences 2", "entries_to_apply 9",
         "free_bytes 500", "reserve_bytes 70", "placement_has_leader 0",
         "certificate_expiry_timestamp_seconds 1900000000"});
  check({R"(follower_answers{follower="2"} 0)", R"(follower_answers{follower="3"} 1)",
         R"(follower_relayed{follower="2"} 0)", R"(follower_relayed{follower="3"} 1)",
         R"(follower_behind{follower="2"} 0)", R"(follower_behind{follower="3"} 1)"});
  summary.problems = {{ProblemKind::stalled_state_machine, {1}, ""}, {ProblemKind::no_space, {2}, ""}};
  summary.placement_leader = NodeId{1};
  check({"stalled 1", "out_of_space 0", "placement_has_leader 1"});
}
