#include "join.hpp"

#include <libraft/http/json.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/http/url.hpp>

#include <fmt/format.h>
#include <httplib.h>

#include <chrono>
#include <cstdlib>
#include <memory>
#include <optional>
#include <thread>
#include <tuple>

namespace kvserver {
namespace {

namespace json = libraft::readable::json;

constexpr std::chrono::milliseconds kPause{500};
constexpr std::chrono::seconds kAnswerTimeout{2};

std::string text_in(const json::Value& body, std::string_view name) {
  const json::Value* const member = body.find(name);
  const std::string* const text = member == nullptr ? nullptr : member->string();
  return text == nullptr ? std::string() : *text;
}

/// With KV_HTTPS, the node shows its own certificate.
std::unique_ptr<httplib::ClientImpl> client_of([[maybe_unused]] const Config& config, const std::string& url) {
  std::string ignored;
  const auto place = libraft::readable::parse_node_url(url, ignored).value_or(libraft::readable::NodeUrl{});
#ifdef CPPHTTPLIB_OPENSSL_SUPPORT
  if (place.scheme == "https") {
    const libraft::TlsFiles files = config.admin_tls.value_or(libraft::TlsFiles{});
    auto client = std::make_unique<httplib::SSLClient>(place.host, place.port, files.certificate, files.key);
    client->set_ca_cert_path(files.ca);
    libraft::allow_intermediates_in(*client, files);
    return client;
  }
#endif
  return std::make_unique<httplib::ClientImpl>(place.host, place.port);
}

/// The command for an administrator, because with TLS only requests from the machine of a member are accepted.
std::string command_of(const Config& config) {
  return fmt::format("curl -X POST {}/raft/members -d '{{\"id\":\"{}\",\"raftUrl\":\"{}\"}}'", config.join,
                     config.self.name, config.self.raft_url);
}

/// Compares two URLs of nodes, and takes localhost for 127.0.0.1.
bool is_same_url(std::string_view one, std::string_view other) {
  const auto authority = [](std::string_view text) {
    std::string ignored;
    auto url = libraft::readable::parse_node_url(text, ignored).value_or(libraft::readable::NodeUrl{});
    if (url.host == "localhost") url.host = "127.0.0.1";
    return url.authority();
  };
  return authority(one) == authority(other);
}

/// Returns the protocol name of this node if it is this element of /raft/members, and otherwise an empty text.
std::string own_name_in(const Config& config, const json::Value& member) {
  const std::string shown = text_in(member, "id");
  const std::string name = text_in(member, "name");
  const auto is_named = [&](const std::string& candidate) {
    // A node knows only the id of a member that it has not met since its start.
    const std::string& listed = name.empty() ? shown : name;
    return listed == candidate || listed == fmt::format("{:016x}", libraft::readable::node_id_of(candidate).value);
  };
  if (is_named(config.self.name)) return config.self.name;
  if (name.empty()) return shown == config.node_id ? config.self.name : "";  // release 0.1.0 has only display names
  // Nodes on different machines may have the same port, so the other name alone proves nothing.
  const bool is_this_node = shown == config.node_id || is_same_url(text_in(member, "raftUrl"), config.self.raft_url);
  return is_this_node && is_named(config.other_name()) ? config.other_name() : "";
}

std::optional<Sighting> look_at(const Config& config, const std::string& url) {
  const auto client = client_of(config, url);
  client->set_connection_timeout(kAnswerTimeout);
  client->set_read_timeout(kAnswerTimeout);
  // The status comes first: a node that has a log then still has the same cluster in the second answer.
  const auto status = client->Get("/raft/status");
  if (!status) return std::nullopt;
  const auto members = client->Get("/raft/members");
  auto sighting = members ? read_sighting(config, members->body, status->body) : std::nullopt;
  if (sighting) sighting->url = url;
  return sighting;
}

}  // namespace

std::optional<Sighting> read_sighting(const Config& config, std::string_view members_page,
                                      std::string_view status_page) {
  std::string ignored;
  const json::Value members = json::parse(members_page, ignored).value_or(json::Value());
  const json::Value status = json::parse(status_page, ignored).value_or(json::Value());
  const json::Value* const list = members.find("members");
  Sighting sighting;
  sighting.cluster.value = std::strtoull(text_in(members, "cluster").c_str(), nullptr, 16);
  if (sighting.cluster.value == 0 || list == nullptr || list->array() == nullptr) return std::nullopt;
  const json::Value* const last = status.find("lastLogIndex");
  sighting.has_log = last != nullptr && last->u64().value_or(0) > 0;
  sighting.has_leader = !text_in(status, "leaderId").empty();
  const auto is_called = [&sighting](const std::string& name) {
    return ((sighting.cluster.value ^ libraft::readable::cluster_id_of(name).value) & ~kRecoveredIdBits) == 0;
  };
  const bool is_other = config.is_cluster_named && !is_called(config.cluster) && !is_called(config.literal_cluster);
  if (is_other && config.join.empty()) return sighting;
  for (const json::Value& member : *list->array()) {
    sighting.names.push_back(text_in(member, member.find("name") != nullptr ? "name" : "id"));
    const std::string own_name = own_name_in(config, member);
    if (own_name.empty() || sighting.own_name == config.self.name) continue;
    sighting.own_name = own_name;
    sighting.has_own_url = is_same_url(text_in(member, "raftUrl"), config.self.raft_url);
  }
  return sighting;
}

ClusterSearch::ClusterSearch(const Config& config) : config_(config) {
  for (const Member& peer : config.peers) sources_.push_back({peer.raft_url});
  if (!config.join.empty()) sources_.push_back({config.join});
}

void ClusterSearch::ask(std::chrono::milliseconds patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  for (Source& source : sources_) {
    if (!source.answer.valid()) source.answer = std::async(std::launch::async, look_at, std::cref(config_), source.url);
  }
  for (Source& source : sources_) {
    if (source.answer.wait_until(deadline) == std::future_status::ready) source.latest = source.answer.get();
  }
}

const Sighting* ClusterSearch::best(libraft::ClusterId own) const {
  const auto rank = [own](const Sighting& sighting) {
    return std::tuple(!sighting.own_name.empty(), sighting.has_leader, sighting.cluster == own);
  };
  const Sighting* best = nullptr;
  for (const Source& source : sources_) {
    if (!source.latest || !source.latest->has_log) continue;
    if (best == nullptr || rank(*source.latest) > rank(*best)) best = &*source.latest;
  }
  return best;
}

const Sighting* ClusterSearch::of_join() const {
  return config_.join.empty() || !sources_.back().latest ? nullptr : &*sources_.back().latest;
}

void ask_to_join(const Config& config, const std::function<bool()>& is_over, libraft::Logger& logger) {
  json::Writer out;
  out.begin_object().member("id", config.self.name).member("raftUrl", config.self.raft_url).end_object();
  const std::string request = out.take().value_or("{}");
  std::string url = config.join;
  std::string last_problem;
  while (!is_over()) {
    const auto client = client_of(config, url);
    client->set_read_timeout(std::chrono::seconds(60));
    const auto reply = client->Post("/raft/members", request, "application/json");
    if (reply && (reply->status == 200 || reply->status == 202)) return;
    std::string problem = reply ? reply->body : to_string(reply.error());
    if (reply && reply->status == 403) {
      problem += ". Run this command on the machine of a member: " + command_of(config);
    }
    std::string ignored;
    const auto body = reply && reply->status == 409 ? json::parse(reply->body, ignored) : std::nullopt;
    const std::string leader = body ? text_in(*body, "leaderRaftUrl") : std::string();
    const bool is_hint = !leader.empty() && leader != url;
    url = is_hint ? leader : config.join;
    if (is_hint) continue;
    if (problem != last_problem) {
      logger.log(libraft::LogLevel::warning, fmt::format("the cluster has not added this node yet: {}", problem));
      last_problem = problem;
    }
    std::this_thread::sleep_for(kPause);
  }
}

}  // namespace kvserver
