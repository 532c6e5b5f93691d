// Each kind of problem reaches the explanation, the JSON, the metrics, an alert and the manual.
#include "admin/diagnosis.hpp"
#include "admin/health.hpp"
#include "admin/metrics_text.hpp"
#include "cluster_status.hpp"
#include "host/host_summary.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>

namespace libraft::test {
namespace {

/// The leader n1, or its host.
struct Afflicted : ClusterStatus {
  Afflicted() {
    lead();
    status.space = DiskSpace{900, 70};
    summary.placement_voters = {id("n1")};
    summary.placement_leader = id("n1");
  }

  /// The compiler demands a case for each kind.
  void strike(ProblemKind kind) {
    using Kind = ProblemKind;
    PeerProgress& peer = status.progress[1];
    switch (kind) {  // clang-format off
      case Kind::stuck: status.is_stuck = summary.is_stuck = true; break;
      case Kind::failed: status.state = NodeState::failed; status.failure = Failure{{}, "broken"}; break;
      case Kind::not_running: status.state = NodeState::starting; status.leader.reset(); break;
      case Kind::repairing: status.repair = "entry 7 is damaged"; break;
      case Kind::removed: status.is_removed = true; break;
      case Kind::no_space: status.impairment = Impairment::no_space; break;
      case Kind::stalled_disk: status.impairment = Impairment::stalled_disk; break;
      case Kind::stalled_state_machine: status.impairment = Impairment::stalled_state_machine; break;
      case Kind::stalled_replication: status.impairment = Impairment::stalled_replication; break;
      case Kind::diverged: status.divergences.emplace_back().node = peer.id; break;
      case Kind::awaits_voter: status.awaited_voters = {peer.id}; break;
      case Kind::abstains: status.abstention = "it has lost its disk"; break;
      case Kind::no_leader: status.leader.reset(); break;
      case Kind::mismatch: status.link_errors[peer.id] = {errc::identity_mismatch, "other"}; [[fallthrough]];
      case Kind::unreachable: peer.availability = Availability::silent; peer.is_active = false; break;
      case Kind::too_old: peer.versions = MemberVersions{{9}, 9}; break;
      case Kind::behind: peer.is_behind = true; [[fallthrough]];
      case Kind::catching_up: peer.availability = Availability::catching_up; break;
      case Kind::applying: peer.availability = Availability::applying; break;
      case Kind::relayed: peer.relayed_by = id("n2"); break;
      case Kind::few_voters: voters_wanted = 5; break;
      case Kind::stranger: status.stranger = peer.id; summary.stranger = Stranger{peer.id, {7}}; break;
      case Kind::moved: status.address_mismatch = "it has moved"; break;
      case Kind::founding_risk: status.founding_risk = "it would found a cluster"; break;
      case Kind::clock_off: status.clock_error = std::chrono::seconds(30); break;
      case Kind::options_differ: status.option_differences = {{peer.id, "pre_vote", "false", "true"}}; break;
      case Kind::version_held: status.versions.cluster = 9; status.version_hold = "it is told to"; break;
      case Kind::loopback: status.link_errors[id("n1")] = {errc::invalid_options, "listens on 127.0.1.1"}; break;
      case Kind::no_inodes: status.space->lacks_inodes = true; break;
      case Kind::space_low: status.space->is_low = true; break;
      case Kind::certificate_expired: status.certificate_expiry = std::chrono::system_clock::time_point(); break;
      case Kind::possible_loss: summary.metrics.possible_losses = 1; break;
      case Kind::damage_found: summary.metrics.damage_found = 1; break;
      case Kind::filter_filling: summary.metrics.session_filter_fill_ppm = 300'000; break;
      case Kind::stalled_log: summary.stalled_logs = {"/data"}; break;
      case Kind::lacks_groups: summary.lacks_groups = true; break;
      case Kind::contradicted: summary.is_contradicted = true; break;
      case Kind::no_placement_leader: summary.placement_leader.reset(); break;
      case Kind::placement_blocked: summary.placement_problem = "a callback does not return"; break;
      case Kind::set_aside: summary.set_aside = 2; break;
    }  // clang-format on
  }

  /// The host has this one group.
  [[nodiscard]] HostSummary of_host() const {
    HostSummary host = summary;
    Status group = status;
    group.identity.group = {7};
    hosting::add_status(group, host, voters_wanted);
    hosting::add_space(*status.space, host);
    hosting::add_host(id("n1"), status.link_errors, host);
    return host;
  }
  [[nodiscard]] admin::Diagnosis diagnosis(bool is_host) const {
    return is_host ? admin::Diagnosis(id("n1"), of_host(), labels) : admin::Diagnosis(status, summary.metrics, labels);
  }
  [[nodiscard]] std::string metrics(bool is_host) const {
    return is_host ? admin::metrics_text(id("n1"), of_host(), labels)
                   : admin::metrics_text(status, summary.metrics, labels);
  }

  HostSummary summary;
  std::uint64_t voters_wanted = 3;
};

std::string project_file(const char* path) {
  std::ifstream file(std::filesystem::path(LIBRAFT_PROJECT_DIR) / path);
  return {std::istreambuf_iterator<char>(file), {}};
}

/// Returns true if the rule reads a series that the problem has changed.
bool can_fire(const std::string& rule, std::string_view kind, const std::string& healthy,
              const std::string& afflicted) {
  std::istringstream lines(afflicted);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with('#') || healthy.contains('\n' + line + '\n')) continue;
    const std::string name = line.substr(0, line.find_first_of("{ "));
    if (rule.contains(name) && (name != "libraft_problem" || rule.contains(kind))) return true;
  }
  return false;
}

}  // namespace

TEST_CASE("each kind of problem is explained, measured and alerted, on a node and on a host") {
  const auto kind = static_cast<ProblemKind>(GENERATE(Catch::Generators::range(std::size_t{0}, kProblemKinds)));
  const bool is_host = GENERATE(false, true);
  if (!is_host && (kind >= ProblemKind::stalled_log || kind == ProblemKind::few_voters)) return;
  const ProblemGuide& guide = guide_to(kind);
  const std::string name(guide.name);
  INFO(name << (is_host ? " on a host" : " on a node"));
  Afflicted member;
  REQUIRE(member.diagnosis(is_host).problems().empty());
  const std::string healthy = member.metrics(is_host);

  member.strike(kind);
  const admin::Diagnosis diagnosis = member.diagnosis(is_host);
  REQUIRE(std::ranges::contains(diagnosis.problems(), kind, &Problem::kind));
  CHECK_THAT(diagnosis.lines(), contains_text(". " + std::string(guide.advice) + "\n"));
  CHECK_THAT(member.metrics(is_host), contains_text("\nlibraft_problem{kind=\"" + name + "\",member=\"n"));
  http::json::Writer out;
  diagnosis.write(out.begin_object());
  CHECK_THAT(out.end_object().take().value(), contains_text(R"({"kind":")" + name + '"'));

  const admin::Outlets outlets = admin::outlets_of(kind);
  const std::string alert(is_host && !outlets.alert_of_host.empty() ? outlets.alert_of_host : outlets.alert);
  if (guide.severity == Severity::notice && alert.empty()) return;
  CHECK(project_file("docs/operating/on_call.md").contains("\n### " + alert + "\n"));
  const std::string rules = project_file("libraft/admin/monitoring/alerts.yml");
  const std::size_t at = rules.find("- alert: " + alert + "\n");
  REQUIRE(at != std::string::npos);
  CHECK(can_fire(rules.substr(at, rules.find("labels:", at) - at), guide.name, healthy, member.metrics(is_host)));

  const auto ready =
      is_host ? admin::ready_checks(Afflicted::id("n1"), member.of_host()) : admin::ready_checks(member.status);
  const auto live =
      is_host ? admin::live_checks(Afflicted::id("n1"), member.of_host()) : admin::live_checks(member.status);
  const bool lacks_leader = !member.status.leader;
  CHECK(admin::all_pass(ready) == ((is_host ? outlets.check_of_host : outlets.check).empty() && !lacks_leader));
  CHECK(admin::all_pass(live) == !outlets.is_fatal);
}

TEST_CASE_METHOD(Afflicted, "a stuck leader no longer claims to lead, so that it hides no alert") {
  strike(ProblemKind::stuck);
  for (const char* line : {"has_leader 0", "is_leader 0", "stalled 1"})
    CHECK_THAT(metrics(false), contains_text(std::string("\nlibraft_") + line + "\n"));
  CHECK_FALSE(metrics(false).contains("libraft_follower_answers"));
}

TEST_CASE_METHOD(Afflicted, "a problem of a peer names who reports it, and quotes the transport") {
  strike(ProblemKind::unreachable);
  status.link_errors[id("n3")] = {errc::io_error, "n3:7000: Connection refused"};
  const std::string cause = "n1 reports that n3 does not answer (n3:7000: Connection refused). If it is down";
  CHECK(diagnosis(false).lines().starts_with(cause));
  CHECK(diagnosis(true).lines().starts_with("In group 7, " + cause));
}

}  // namespace libraft::test
