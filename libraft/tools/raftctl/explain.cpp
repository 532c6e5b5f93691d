// The command explain. The members decide what is wrong; this file only asks each of them.
#include "explain.hpp"

#include "base/printable.hpp"
#include "commands.hpp"
#include "hosts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace raftctl {
namespace {

/// `reports` has the answer of each member by its id. Several may report the same problem of one member. Then only the
/// first is shown, and a member knows best about itself.
Findings findings_in(const std::map<std::string, json::Value>& reports) {
  std::vector<std::pair<std::string, json::Value>> all;  // with the reporter
  for (const auto& [id, report] : reports) {
    for (const json::Value& problem : list_in(report, "problems")) all.emplace_back(id, problem);
  }
  std::ranges::stable_sort(all, {}, [](const std::pair<std::string, json::Value>& each) {
    const std::string severity = text_in(each.second, "severity");
    return std::tuple(severity != "critical", severity != "warning", each.first != text_in(each.second, "member"));
  });
  Findings findings;
  std::map<std::pair<std::string, std::string>, std::string> reporters;  // by kind and member
  for (const auto& [reporter, problem] : all) {
    const std::string member = text_in(problem, "member");
    if (reporters.try_emplace({text_in(problem, "kind"), member}, reporter).first->second != reporter) continue;
    findings.text += line_of_problem(problem, reports.contains(member));
    findings.problems.push_back(problem);
    findings.is_wrong = findings.is_wrong || text_in(problem, "severity") != "notice";
  }
  return findings;
}

bool answers_leader(const Node& leader, const std::string& member) {
  return std::ranges::any_of(list_in(leader.status, "peers"), [&](const json::Value& peer) {
    return text_in(peer, "id") == member && is_set_in(peer, "answers");
  });
}

Findings explanation_of_hosts(const Cluster& cluster) {
  const Hosts hosts = find_hosts(cluster, look_at_hosts(cluster, cluster.urls(), 0), 0);
  std::map<std::string, json::Value> reports;
  std::string absent;
  std::uint64_t unhealthy = 0;
  for (const HostView& host : answering_hosts(hosts)) {
    reports.try_emplace(host.id, host.summary);
    unhealthy += number_in(host.summary, "unhealthy");
  }
  for (const HostView& host : hosts.present) {
    if (!host.mismatch.empty()) {
      absent += host.mismatch + '\n';
    } else if (!host.answers()) {
      absent += fmt::format("Host {} at {} {}.\n", host.id, host.url,
                            host.answer.status == 0 ? host.answer.body : "is not a host of groups");
    }
  }
  for (const HostView& host : hosts.strangers)
    absent += fmt::format("Host {} at {} belongs to another cluster.\n", host.id, host.url);
  Findings findings = findings_in(reports);
  findings.is_wrong = findings.is_wrong || !absent.empty();
  if (findings.text.empty() && unhealthy != 0) {
    findings.text = "Some groups are unhealthy. 'raftctl groups' names them.\n";
    findings.is_wrong = true;
  }
  findings.text = absent + findings.text + remarks_on_unknown(hosts);
  if (!findings.is_wrong && unhealthy == 0) findings.text += "All groups are healthy.\n";
  return findings;
}

Report report_of_findings(const Findings& findings) {
  json::Writer out;
  write_problems(out.begin_object().member("explanation", findings.text), findings.problems);
  return {findings.text, out.end_object().take().value_or("{}"), findings.is_wrong ? kNotDone : kDone};
}

}  // namespace

std::string line_of_problem(const json::Value& problem, bool is_running) {
  const bool has_better = is_running && problem.find("adviceIfRunning") != nullptr;
  return fmt::format("{} {}\n", text_in(problem, "cause"), text_in(problem, has_better ? "adviceIfRunning" : "advice"));
}

Findings explanation_of(const Cluster& cluster, const Survey& found, const std::string& query) {
  const Node& contact = found.contact;
  std::map<std::string, json::Value> reports{{contact.name(), contact.status}};
  std::string absent;
  bool lacks_member = false;
  for (const Sighting& seen : found.members) {
    const Member& member = seen.member;
    if (seen.node) reports.try_emplace(member.id, seen.node->status);
    if (!seen.mismatch.empty())
      reports.try_emplace(member.id, json::Object{{"problems", json::Value(seen.own_problems)}});
    if (seen.node || !seen.mismatch.empty()) continue;
    // A node that starts has no status yet.
    const Answer answer =
        seen.problem == kIsStarting ? cluster.send(member.raft_url, "GET", "/raft/problems") : Answer();
    if (answer.status == 200) {
      reports.try_emplace(member.id, content_of(answer, member.raft_url));
    } else if (answers_leader(contact, member.id)) {
      absent += fmt::format("{} answers the leader, but its admin endpoints cannot be reached from here.\n", member.id);
    } else {
      absent += fmt::format("{} at {} {}.\n", member.id, member.raft_url, seen.problem);
      lacks_member = true;
    }
  }
  const Answer answer = cluster.send(contact, "GET", "/explain?brief=1" + query);
  if (answer.status != 200) (void)content_of(answer, contact.url);
  Findings findings = findings_in(reports);
  findings.text = absent + findings.text + libraft::base::printable(answer.body, "\n");
  findings.is_wrong = findings.is_wrong || lacks_member || !contact.leads();
  return findings;
}

void write_problems(json::Writer& out, const std::vector<json::Value>& problems) {
  out.key("problems").begin_array();
  for (const json::Value& problem : problems) {
    out.begin_object();
    for (const char* name : {"kind", "severity", "member", "cause", "advice", "adviceIfRunning", "alert", "group"}) {
      if (problem.find(name) != nullptr) out.member(name, text_in(problem, name));
    }
    if (problem.find("groups") != nullptr) out.member("groups", number_in(problem, "groups"));
    out.end_object();
  }
  out.end_array();
}

Report explain(const Cluster& cluster, const Arguments& given) try {
  const Survey found = survey(cluster);
  const Findings findings = explanation_of(cluster, found, given.entry ? fmt::format("&entry={}", *given.entry) : "");
  // Other commands refer to this one, so a mismatch must not hide the explanation.
  if (const std::string mismatches = mismatches_in(found); !mismatches.empty())
    throw Failure(kNotDone, mismatches + "\n\n" + findings.text.substr(0, findings.text.find_last_not_of('\n') + 1));
  return report_of_findings(findings);
} catch (const NeedsGroup&) {
  if (given.entry) throw;
  return report_of_findings(explanation_of_hosts(cluster));
}

}  // namespace raftctl
