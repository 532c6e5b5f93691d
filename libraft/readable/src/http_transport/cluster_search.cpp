#include <libraft/http/cluster_search.hpp>

#include "base/printable.hpp"
#include "http_transport/sighting.hpp"
#include "platform/condition.hpp"
#include "platform/http_client.hpp"
#include "tls/client.hpp"

#include <libraft/http/json.hpp>
#include <libraft/http/url.hpp>

#include <fmt/format.h>

#include <future>
#include <memory>
#include <system_error>
#include <thread>
#include <tuple>
#include <utility>

namespace libraft::http {
namespace {

constexpr std::chrono::milliseconds kJoinPause{500};
constexpr std::chrono::seconds kAnswerTimeout{2};

/// With https, the node shows its own certificate.
std::unique_ptr<httplib::ClientImpl> client_of([[maybe_unused]] const SearchOptions& options, const std::string& url) {
  std::string ignored;
  const auto place = parse_node_url(url, ignored).value_or(NodeUrl{});
#ifdef CPPHTTPLIB_OPENSSL_SUPPORT
  if (place.scheme == "https") {
    auto client = std::make_unique<httplib::SSLClient>(place.host, place.port);
    tls::set_up_client(*client, options.tls.value_or(TlsFiles{}));
    return client;
  }
#endif
  return std::make_unique<httplib::ClientImpl>(place.host, place.port);
}

/// The command for an administrator, because with TLS only requests from the machine of a member are accepted.
std::string command_of(const std::string& url, std::string_view body) {
  std::string quoted;  // an apostrophe of a name would end the quotes of the shell
  for (const char c : body) quoted += c == '\'' ? std::string("\\u0027") : std::string(1, c);
  return fmt::format("curl -X POST {}/raft/members -d '{}'", url, quoted);
}

std::optional<Sighting> look_at(const SearchOptions& options, const std::string& url) {
  const auto client = client_of(options, url);
  client->set_connection_timeout(kAnswerTimeout);
  client->set_read_timeout(kAnswerTimeout);
  // The status comes first: a node that has a log then still has the same cluster in the second answer.
  const auto status = client->Get("/raft/status");
  if (!status) return std::nullopt;
  const auto members = client->Get("/raft/members");
  auto sighting = members ? read_sighting(options, members->body, status->body) : std::nullopt;
  if (sighting) sighting->url = url;
  return sighting;
}

}  // namespace

struct ClusterSearch::Source {
  std::string url;
  std::future<std::optional<Sighting>> answer = {};
  std::optional<Sighting> latest = {};
};

ClusterSearch::ClusterSearch(SearchOptions options) : options_(std::move(options)) {
  for (const NamedMember& peer : options_.peers) sources_.push_back({peer.raft_url});
  if (!options_.join.empty()) sources_.push_back({options_.join});
}

ClusterSearch::~ClusterSearch() = default;

void ClusterSearch::ask(std::chrono::milliseconds patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  for (Source& source : sources_) {
    if (source.answer.valid()) continue;
    try {
      source.answer = std::async(std::launch::async, look_at, std::cref(options_), source.url);
    } catch (const std::system_error&) {
      break;  // clients have taken all threads; the next call asks again
    }
  }
  for (Source& source : sources_) {
    if (!source.answer.valid()) continue;
    if (platform::is_ready_within(source.answer, deadline - std::chrono::steady_clock::now()))
      source.latest = source.answer.get();
  }
}

const Sighting* ClusterSearch::best(ClusterId own) const {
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
  return options_.join.empty() || !sources_.back().latest ? nullptr : &*sources_.back().latest;
}

void ClusterSearch::ask_to_join(const NamedMember& self, const std::function<bool()>& is_over, Logger& logger) const {
  json::Writer out;
  out.begin_object().member("id", self.name).member("raftUrl", self.raft_url).end_object();
  const std::string request = out.take().value_or("{}");
  std::string url = options_.join;
  std::string last_problem;
  while (!is_over()) {
    const auto client = client_of(options_, url);
    client->set_read_timeout(std::chrono::seconds(60));
    const auto reply = client->Post("/raft/members", request, "application/json");
    if (reply && (reply->status == 200 || reply->status == 202)) return;
    std::string problem = reply ? reply->body : to_string(reply.error());
    if (reply && reply->status == 403) {
      problem += ". Run this command on the machine of a member: " + command_of(options_.join, request);
    }
    std::string ignored;
    const auto body = reply && reply->status == 409 ? json::parse(reply->body, ignored) : std::nullopt;
    const std::string leader = body ? text_in(*body, "leaderRaftUrl") : std::string();
    const bool is_hint = !leader.empty() && leader != url;
    url = is_hint ? leader : options_.join;
    if (is_hint) continue;
    if (problem != last_problem) {
      logger.log(LogLevel::warning, "the cluster has not added this node yet: " + base::printable(problem));
      last_problem = problem;
    }
    std::this_thread::sleep_for(kJoinPause);
  }
}

}  // namespace libraft::http
