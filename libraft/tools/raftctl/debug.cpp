// raftctl debug: collects what the members say about themselves, for the report of a bug.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <set>

namespace raftctl {
namespace {

/// None of these pages has a command, a reply or a part of the state. A node lacks some of them, and a host others.
constexpr std::array kDebugPages{"status", "members", "groups", "placement", "set-aside", "problems", "options"};
constexpr std::string_view kDebugMark = R"({"debugReport":1,)";

/// A cluster that is broken matters most, so the endpoints stand in for members that cannot be found.
std::set<std::string> urls_of_members(const Cluster& cluster, json::Writer& out) try {
  std::set<std::string> urls;
  if (const std::vector<HostView> endpoints = endpoints_of_all_groups(cluster); !endpoints.empty()) {
    const Hosts hosts = find_hosts(cluster, endpoints, 0);
    for (const auto* kind : {&hosts.present, &hosts.strangers}) {
      for (const HostView& host : *kind) urls.insert(host.url);
    }
    return urls;
  }
  const Survey found = survey(cluster.renewed());
  urls.insert(found.contact.url);
  for (const Sighting& seen : found.members) urls.insert(seen.node ? seen.node->url : seen.member.raft_url);
  return urls;
} catch (const Failure& failure) {
  out.bytes("remark", failure.what());
  return {cluster.urls().begin(), cluster.urls().end()};
}

void save_debug_report(const std::string& path, const std::string& report) {
  std::string head(kDebugMark.size(), '\0');
  std::error_code ignored;  // the opening of a pipe would block
  std::ifstream older(std::filesystem::is_regular_file(path, ignored) ? path : "");
  if (older.read(head.data(), std::ssize(head)).gcount() != 0 && head != kDebugMark)
    throw Failure(kNotDone, fmt::format("{} exists, and is no report of this command. Choose another name.", path));
  const auto file = libraft::posix_file_system()->open(path, libraft::OpenMode::create_or_truncate);
  const std::error_code error = file ? (*file)->write_at(0, report) : file.error();
  if (error) throw Failure(kNotDone, fmt::format("{}: {}.", path, error.message()));
}

}  // namespace

Report debug(const Cluster& cluster, const Arguments& given) {
  json::Writer out;
  out.begin_object().member("debugReport", 1u);
  std::map<std::string, std::future<Answer>> metrics;  // all at once, because a silent member costs some seconds
  for (const std::string& url : urls_of_members(cluster, out))
    metrics[url] =
        std::async(std::launch::async, [&cluster, url] { return cluster.renewed().send(url, "GET", "/metrics"); });
  std::string silent;
  std::uint64_t answering = 0;
  out.key("members").begin_array();
  for (auto& [url, asked] : metrics) {
    const Answer answer = asked.get();
    out.begin_object().member("url", url);
    if (answer.status == 200) {
      for (const std::string name : kDebugPages) {
        const json::Value page = cluster.page(url, "/raft/" + name);
        if (!page.is_null()) write_value(out.key(name), page);
      }
      out.bytes("metrics", answer.body);
      ++answering;
    } else {
      out.bytes("error", why_refused(answer, url));
      silent += why_refused(answer, url) + '\n';
    }
    out.end_object();
  }
  if (answering == 0) throw no_contact(silent);
  const std::string report = printable_json(out.end_array().end_object().take().value_or("{}"));
  if (is_standard_output(given.file)) return {report + '\n', report};
  save_debug_report(given.file, report + '\n');
  return {fmt::format("{}{} has the reports of {} of {}.\n", silent, given.file, answering,
                      counted(metrics.size(), "member")),
          fmt::format(R"({{"ok":true,"members":{},"answering":{}}})", metrics.size(), answering)};
}

}  // namespace raftctl
