// raftctl options and set-options: the options that change without a restart, of nodes or of hosts.
#include "commands.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <fmt/format.h>

namespace raftctl {
namespace {

constexpr char kOptionsPath[] = "/raft/options";

std::string body_of_options(const Arguments& given) {
  if (given.options == Arguments().options) throw Failure(kUsage, "Give at least one option. See --help.");
  json::Writer out;
  out.begin_object();
  for (std::size_t i = 0; i < kLiveOptions.size(); ++i) {
    if (const auto& value = given.options[i]) out.member(kLiveOptions[i].field, *value);
  }
  return out.end_object().take().value_or("{}");
}

}  // namespace

Report show_options(const Cluster& cluster, const Arguments& given) {
  std::vector<std::array<std::string, 3>> rows{{"NODE", "OPTION", "VALUE"}};
  std::string silent;
  json::Writer out;
  out.begin_object();
  for (const Process& owner : processes_of(cluster, given.node)) {
    if (owner.status.is_null()) {
      silent += fmt::format("{} does not answer at {}.\n", owner.id, owner.url);
      out.key(owner.id).null();
      continue;
    }
    const json::Value page = content_of(cluster.renewed().send(owner.url, "GET", kOptionsPath), owner.url);
    const json::Value* const values = page.find("options");
    out.key(owner.id).begin_object();
    for (const LiveOption& option : kLiveOptions) {
      const bool is_common = values != nullptr && values->find(option.field) != nullptr;
      const std::uint64_t value = is_common ? number_in(*values, option.field) : 0;
      rows.push_back({owner.id, std::string(option.flag).substr(2), is_common ? std::to_string(value) : "by group"});
      if (is_common) out.member(option.field, value);
    }
    out.end_object();
  }
  return {table(rows) + silent, out.end_object().take().value_or("{}"), silent.empty() ? kDone : kNotDone};
}

Report set_options(const Cluster& cluster, const Arguments& given) {
  const std::string body = body_of_options(given);
  const std::vector<Process> owners = processes_of(cluster, given.node);
  Report report{{}, R"({"ok":true})"};
  bool has_changed = false;
  for (const Process& owner : owners) {
    const Answer answer = owner.status.is_null() ? Answer{0, "does not answer", false}
                                                 : cluster.renewed().send(owner.url, "POST", kOptionsPath, body);
    try {
      (void)content_of(answer, owner.url);
      report.text += fmt::format("{} has the new options until it restarts.\n", owner.id);
      has_changed = true;
    } catch (const Failure& failure) {
      if (answer.status / 100 == 4 && !has_changed) throw;  // the others would refuse them too
      report.text += fmt::format("{}: {}\n", owner.id, failure.what());
      has_changed = has_changed || (answer.status == 0 && answer.was_sent);
      report.exit_code = kNotDone;
    }
  }
  if (report.exit_code == kDone) return report;
  if (has_changed) report.exit_code = kUnknown;
  report.json = failure_json(report.exit_code, report.text);
  return report;
}

}  // namespace raftctl
