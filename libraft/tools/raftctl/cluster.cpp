#include "cluster.hpp"

#include "base/printable.hpp"
#include "json/base64.hpp"
#include "output.hpp"
#include "platform/condition.hpp"
#include "platform/signals.hpp"
#include "progress.hpp"
#include "tls/client.hpp"

#include <libraft/http/node_names.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <httplib.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <fstream>
#include <future>
#include <memory>
#include <thread>
#include <utility>

namespace raftctl {
namespace {

using std::chrono::milliseconds;

// A node that does not answer a question within this time counts as unreachable. One lost packet costs a second.
constexpr milliseconds kPatience{2000};
constexpr std::chrono::duration<double> kTimeoutMax = std::chrono::hours(10'000);
constexpr std::size_t kAnswerBytesMax = 16u << 20;

json::Value parsed(const std::string& text) {
  std::string ignored;
  return json::parse(text, ignored).value_or(json::Value());
}

std::string with_parameter(const std::string& path, const std::string& parameter) {
  return path + (path.find('?') == std::string::npos ? '?' : '&') + parameter;
}

std::string why_nobody_leads(const Node& node) {
  const std::string leader = text_in(node.status, "leaderId");
  if (leader.empty() || leader == node.name()) {
    return fmt::format("{} knows no leader. 'raftctl explain' says why.", node.name());
  }
  return fmt::format("{} leads, but does not answer at {}. Name a URL at which it answers with --endpoints.", leader,
                     node.leader_url());
}

enum class Outcome {
  done,
  begun,    ///< the cluster will complete it
  refused,  ///< certainly not done
  not_now,  ///< not done, but the same request can succeed later
  unknown,  ///< perhaps done
};

Outcome outcome_of(const Answer& answer) {
  if (answer.status == 0) return answer.was_sent ? Outcome::unknown : Outcome::not_now;
  if (answer.status == 200) return Outcome::done;
  if (answer.status == 202) return Outcome::begun;
  const std::string word = error_word_in(answer);
  constexpr std::array<std::string_view, 4> kTemporary{"not_leader", "starting", "stopping", "overloaded"};
  const bool is_temporary = std::find(kTemporary.begin(), kTemporary.end(), word) != kTemporary.end();
  if (is_temporary) return Outcome::not_now;
  return answer.status >= 500 && word != "no_majority" ? Outcome::unknown : Outcome::refused;
}

void check_files(const libraft::TlsFiles& tls) {
  if (tls.certificate.empty() != tls.key.empty()) throw Failure(kUsage, "--cert and --key need each other.");
  if (!tls.ca.empty() && !std::ifstream(tls.ca))
    throw Failure(kUsage, fmt::format("--cacert: cannot read '{}'.", tls.ca));
  const auto [problem, warnings] = libraft::tls::check_client_files(tls);
  if (!problem.empty()) throw Failure(kUsage, fmt::format("--cacert, --cert and --key: {}.", problem));
  for (const std::string& sentence : warnings) write_text(stderr, fmt::format("Warning: {}.\n", sentence));
}

std::unique_ptr<httplib::ClientImpl> client_of(const libraft::http::NodeUrl& place,
                                               [[maybe_unused]] const libraft::TlsFiles& tls) {
  if (place.scheme == "http") return std::make_unique<httplib::ClientImpl>(place.host, place.port);
#ifdef CPPHTTPLIB_OPENSSL_SUPPORT
  auto client = std::make_unique<httplib::SSLClient>(place.host, place.port);
  libraft::tls::set_up_client(*client, tls);
  return client;
#else
  throw Failure(kUsage, "This raftctl was built without TLS. Build it with a cpp-httplib that uses OpenSSL.");
#endif
}

/// `is_closed_tls`: a server with TLS has closed the connection. In TLS 1.3, it refuses a client after the handshake.
Answer no_answer(httplib::Error error, bool is_closed_tls) {
  if (error == httplib::Error::Connection) return {0, "refuses connections", false};
  if (error == httplib::Error::ConnectionTimeout) return {0, "does not answer", false};
  if (error == httplib::Error::SSLConnection) return {0, "does not complete a TLS handshake", false};
  if (error == httplib::Error::SSLLoadingCerts)
    return {0, "cannot be checked, because --cacert has no certificate", false};
  if (httplib::to_string(error).starts_with("SSL")) {
    return {0, "has a certificate that this machine does not trust, or that is for another host (see --cacert)", false};
  }
  return {0,
          is_closed_tls ? "closes the connection. It may demand another certificate (see --cert)" : "does not answer"};
}

Failure unconfirmed() {
  return {kUnknown,
          "The cluster has not confirmed the change in time, but may still complete it. See 'raftctl status'."};
}

}  // namespace

bool Member::is_named(const std::string& text) const {
  // The pages show the hash of a name that they do not know.
  return id == text || id == fmt::format("{:016x}", libraft::http::node_id_of(text).value);
}

bool ClusterIdentity::differs_from(const ClusterIdentity& other) const {
  const auto differ = [](const std::string& a, const std::string& b) { return !a.empty() && !b.empty() && a != b; };
  return differ(id, other.id) || differ(founder, other.founder);
}

std::string ClusterIdentity::text() const {
  return founder.empty() ? id : fmt::format("{} (bootstrap id {})", id, founder);
}

std::string Node::name() const {
  return text_in(status, "nodeId");
}

bool Node::leads() const {
  return text_in(status, "state") == "leader";
}

std::string Node::leader_url() const {
  for (const json::Value& peer : list_in(status, "peers")) {
    if (text_in(peer, "id") == text_in(status, "leaderId")) return text_in(peer, "raftUrl");
  }
  return {};
}

bool Node::has_log() const {
  const json::Value* const last = status.find("lastLogIndex");
  return last == nullptr || last->u64() != 0;
}

bool Node::is_foreign_to(const Node& other) const {
  return has_log() && other.has_log() && members.cluster.differs_from(other.members.cluster);
}

std::string text_in(const json::Value& object, std::string_view name) {
  const json::Value* const member = object.find(name);
  const std::string* const text = member == nullptr ? nullptr : member->string();
  if (text == nullptr) return {};
  // Writer::bytes() marks a text that is not UTF-8 with the member that follows it.
  const json::Object& members = *object.object();
  const auto is_marked = [name](const json::Member& one, const json::Member& next) {
    return one.name == name && next.name == "encoding";
  };
  const bool is_encoded = std::adjacent_find(members.begin(), members.end(), is_marked) != members.end();
  return libraft::base::printable(is_encoded ? libraft::http::base64_decode(*text).value_or(*text) : *text);
}

std::uint64_t number_in(const json::Value& object, std::string_view name) {
  const json::Value* const member = object.find(name);
  return member == nullptr ? 0 : member->u64().value_or(0);
}

bool is_set_in(const json::Value& object, std::string_view name) {
  const json::Value* const member = object.find(name);
  const bool* const value = member == nullptr ? nullptr : member->boolean();
  return value != nullptr && *value;
}

const json::Array& list_in(const json::Value& object, std::string_view name) {
  static const json::Array kNone;
  const json::Value* const member = object.find(name);
  const json::Array* const list = member == nullptr ? nullptr : member->array();
  return list == nullptr ? kNone : *list;
}

std::vector<std::string> texts_in(const json::Value& object, std::string_view name) {
  std::vector<std::string> texts;
  for (const json::Value& each : list_in(object, name)) {
    if (each.string() != nullptr) texts.push_back(libraft::base::printable(*each.string()));
  }
  return texts;
}

std::string why_refused(const Answer& answer, const std::string& url) {
  if (answer.status == 0) return fmt::format("{} {}.", url, answer.body);
  const json::Value body = parsed(answer.body);
  const std::string message = text_in(body, "message");
  const std::string word = text_in(body, "error");
  std::string advice;
  if (word == "read_only") advice = " The service can allow changes with AdminOptions::changes.";
  if (word == "not_local") advice = " Run raftctl there.";
  return message.empty() ? fmt::format("{} answered with status {}.", url, answer.status)
                         : fmt::format("{} answered: {}{}", url, message, advice);
}

json::Value content_of(const Answer& answer, const std::string& url) {
  if (answer.status / 100 != 2) throw Failure(kNotDone, why_refused(answer, url));
  return parsed(answer.body);
}

bool is_worth_repeating(const Answer& answer) {
  return outcome_of(answer) == Outcome::not_now || outcome_of(answer) == Outcome::unknown;
}

std::string error_word_in(const Answer& answer) {
  return answer.status < 400 ? std::string() : text_in(parsed(answer.body), "error");
}

Members members_in(const Answer& answer) {
  const json::Value content = parsed(answer.body);
  Members members;
  for (const json::Value& one : list_in(content, "members")) {
    members.list.push_back({text_in(one, "id"), text_in(one, "role"), text_in(one, "raftUrl"),
                            text_in(one, "clientUrl"), text_in(one, "name")});
    if (one.find("priority") != nullptr) members.list.back().priority = number_in(one, "priority");
    members.list.back().metadata = text_in(one, "metadata");
  }
  members.is_changing = is_set_in(content, "changing");
  members.new_voters = texts_in(content, "newVoters");
  members.leaving_voters = texts_in(content, "leavingVoters");
  members.cluster = {text_in(content, "cluster"), text_in(content, "founder")};
  members.node = text_in(content, "node");
  members.json = answer.body;
  return members;
}

const Member* find(const Members& members, const std::string& id) {
  const auto at =
      std::find_if(members.list.begin(), members.list.end(), [&id](const Member& one) { return one.is_named(id); });
  return at == members.list.end() ? nullptr : &*at;
}

/// Without this, a typing error would look like a node that was removed long ago.
void require_member(const Members& members, const std::string& id) {
  if (find(members, id) != nullptr) return;
  std::vector<std::string> names;
  for (const Member& one : members.list) names.push_back(one.id);
  throw Failure(kNotDone, fmt::format("{} is not a member. The members are {}.", id, fmt::join(names, ", ")));
}

Failure no_contact(const std::string& problems) {
  return {kNotDone, "No node of a cluster answers:\n" + problems +
                        "Name the URL of a node that runs with --endpoints or RAFTCTL_ENDPOINTS."};
}

struct Cluster::Connection {
  Connection() = default;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    const libraft::platform::PipeGuard guard;  // TLS writes a last message
    client.reset();
  }

  std::unique_ptr<httplib::ClientImpl> client;
};

Cluster::Cluster(const std::string& endpoints, std::chrono::duration<double> timeout, libraft::TlsFiles tls,
                 std::optional<std::uint64_t> group)
    : tls_(std::move(tls)),
      group_(group),
      timeout_(std::chrono::duration_cast<milliseconds>(std::min(timeout, kTimeoutMax))),
      deadline_(std::chrono::steady_clock::now() + timeout_) {
  check_files(tls_);
  const std::string scheme = needs_tls() ? "https://" : "http://";
  for (const std::string& text : libraft::http::split_list(endpoints)) {
    std::string why;
    auto url = libraft::http::parse_node_url(text.find("://") == std::string::npos ? scheme + text : text, why);
    if (!url)
      throw Failure(kUsage,
                    fmt::format("--endpoints: '{}' {}. Use http://host:port.", libraft::base::printable(text), why));
    if (needs_tls()) url->scheme = "https";
    urls_.push_back(url->text());
  }
  if (urls_.empty()) throw Failure(kUsage, "--endpoints is empty. Use http://host:port.");
}

std::optional<Node> Cluster::leader(const Node& contact) const {
  auto node = find_leader(contact);
  return node && node->leads() ? std::move(node) : std::nullopt;
}

/// A change may have begun, so a node of another cluster that appears now is passed over, and fails nothing.
std::optional<Node> Cluster::find_leader(const Node& contact) const {
  const auto look = [&](const std::string& url) {
    std::string ignored;
    auto node = look_at(url, ignored);
    return node && node->is_foreign_to(contact) ? std::nullopt : node;
  };
  std::vector<std::string> urls = urls_;
  for (const Member& member : contact.members.list) {  // the endpoints may be hosts without a replica
    if (group_ && std::find(urls.begin(), urls.end(), member.raft_url) == urls.end()) urls.push_back(member.raft_url);
  }
  std::optional<Node> other;
  for (const std::string& url : urls) {
    auto node = look(url);
    if (!node) continue;
    if (node->leads()) return node;
    auto leader = look(node->leader_url());
    if (leader && leader->leads() && !leader->is_foreign_to(*node)) return leader;
    if (!other) other = std::move(node);
  }
  return other;
}

std::optional<Node> Cluster::look_at(const std::string& url, std::string& problem) const {
  // The status comes first: a node that has a log then still has the same cluster in the second answer.
  Answer answer = send(url, "GET", "/raft/status");
  Node node{url, parsed(answer.body), {}};
  if (answer.status == 200 && !node.name().empty()) {
    answer = send(url, "GET", "/raft/members");
    node.members = members_in(answer);
    if (answer.status == 200) return node;
  }
  if (answer.status == 0) {
    problem = answer.body;
  } else if (text_in(node.status, "error") == "starting") {
    problem = kIsStarting;
  } else if (text_in(node.status, "error") == "needs_group") {
    problem = kNeedsGroup;
  } else if (text_in(node.status, "error") == "no_group") {
    problem = "is not a member of this group";
  } else if (text_in(node.status, "error") == "tls_required") {
    problem = "speaks TLS. Use --cacert, --cert and --key";
  } else if (text_in(node.status, "error").starts_with("certificate_")) {
    problem = "demands another certificate (see --cert)";
  } else {
    problem = "has no admin endpoints of libraft. A kvserver has them on its Raft port, such as 9081";
  }
  return std::nullopt;
}

Answer Cluster::send(const std::string& url, const std::string& method, const std::string& path,
                     const std::string& body) const {
  std::string why;
  auto place = libraft::http::parse_node_url(url, why);
  if (!place) return {0, why, false};
  if (needs_tls()) place->scheme = "https";  // also where a node names another one with http
  const auto begun_at = std::chrono::steady_clock::now();
  const auto left = std::chrono::duration_cast<milliseconds>(deadline_ - begun_at);
  const milliseconds time_left = std::max(left, milliseconds(1));
  // Only a change may take long, because its answer comes when it is complete.
  const milliseconds patience = method == "GET" ? std::min(time_left, kPatience) : time_left;
  const libraft::platform::PipeGuard guard;
  Connection own;
  std::unique_ptr<httplib::ClientImpl>& client = kept_ ? kept_->client : own.client;
  if (!client) client = client_of(*place, tls_);
  client->set_keep_alive(kept_ != nullptr);
  client->set_connection_timeout(std::min(time_left, kPatience));
  client->set_read_timeout(patience);
  client->set_write_timeout(patience);

  httplib::Request request;
  request.method = method;
  request.path = group_ ? with_parameter(path, fmt::format("group={}", *group_)) : path;
  request.headers = {{"Host", place->authority()}, {"Content-Type", "application/json"}};
  request.body = body;
  Answer answer;
  request.content_receiver = [&answer](const char* bytes, std::size_t count, std::uint64_t, std::uint64_t) {
    answer.body.append(bytes, count);
    return answer.body.size() <= kAnswerBytesMax;
  };
  httplib::Response response;
  httplib::Error error = httplib::Error::Success;
  if (client->send(request, response, error)) {
    answer.status = response.status;
    return answer;
  }
  return no_answer(error, place->scheme == "https" && std::chrono::steady_clock::now() - begun_at < patience);
}

Answer Cluster::send(const Node& node, const std::string& method, const std::string& path,
                     const std::string& body) const {
  const std::string& id = node.members.cluster.id;
  const bool is_id = !id.empty() && id.find_first_not_of("0123456789abcdef") == std::string::npos;
  return send(node.url, method, is_id ? with_parameter(path, "cluster=" + id) : path, body);
}

Answer Cluster::send_while(const std::function<bool()>& goes_on, const Node& node, const std::string& path,
                           const std::string& body) const {
  const Cluster patient = (kept_ ? *this : with_one_connection()).with_extra_time(std::chrono::days(7));
  std::string why;
  auto place = libraft::http::parse_node_url(node.url, why);
  if (!place) return {0, why, false};
  if (needs_tls()) place->scheme = "https";
  std::unique_ptr<httplib::ClientImpl>& client = patient.kept_->client;
  if (!client) client = client_of(*place, tls_);
  std::future<Answer> answer = std::async(std::launch::async, [&] { return patient.send(node, "POST", path, body); });
  const libraft::platform::PipeGuard guard;
  bool is_given_up = false;
  while (!libraft::platform::is_ready_within(answer, kPause)) {
    is_given_up = is_given_up || !goes_on();
    if (is_given_up) client->stop();  // it has no effect before the connection stands
  }
  Answer result = answer.get();
  if (!is_given_up || result.status != 0 || !result.was_sent) return result;
  return {0, fmt::format("has shown no progress for {} s", std::chrono::duration<double>(timeout_).count())};
}

json::Value Cluster::page(const std::string& url, const std::string& path) const {
  const Answer answer = renewed().send(url, "GET", path);
  return answer.status == 200 ? parsed(answer.body) : json::Value();
}

Answer Cluster::change(const Change& change, const Node& contact) const {
  bool may_be_done = false;
  for (Node node = contact;;) {
    std::string problem = why_nobody_leads(node);
    if (node.leads()) {
      Answer answer = send(node, change.method, change.path, change.body);
      answer.from = node.name();
      switch (outcome_of(answer)) {
        case Outcome::done:
          return answer;
        case Outcome::begun:
          if (!change.waits) return answer;
          write_text(stderr, change.notice + '\n');
          return wait_for_members(node);
        case Outcome::unknown:
          if (!change.is_repeatable) throw unconfirmed();
          may_be_done = true;
          break;
        case Outcome::refused:
          if (may_be_done) throw unconfirmed();
          throw Failure(kNotDone, why_refused(answer, node.url));
        case Outcome::not_now:
          problem = why_refused(answer, node.url);
      }
    }
    if (!pause()) throw may_be_done ? unconfirmed() : Failure(kNotDone, problem);
    if (auto next = find_leader(contact)) node = *std::move(next);
  }
}

/// To send the change again would undo what another administrator has changed since then.
Answer Cluster::wait_for_members(const Node& contact) const {
  for (Watch watch(*this); watch.pause();) {
    const auto node = renewed().leader(contact);
    if (!node) continue;
    if (!node->members.is_changing) return {200, node->members.json};
    Works works;
    add_works(works, node->status);
    std::erase_if(works, [&](const Work& work) { return !std::ranges::contains(node->members.new_voters, work.node); });
    watch.note(works);
  }
  throw unconfirmed();
}

Cluster Cluster::renewed() const {
  Cluster copy = *this;
  copy.deadline_ = std::chrono::steady_clock::now() + timeout_;
  return copy;
}

Cluster Cluster::with_extra_time(milliseconds extra) const {
  Cluster copy = renewed();
  copy.deadline_ += extra;
  return copy;
}

Cluster Cluster::for_group(std::uint64_t group, std::vector<std::string> urls) const {
  Cluster copy = renewed();
  copy.group_ = group;
  copy.urls_ = std::move(urls);
  return copy;
}

Cluster Cluster::with_half_the_time() const {
  Cluster copy = *this;
  copy.deadline_ -= (deadline_ - std::chrono::steady_clock::now()) / 2;
  return copy;
}

Cluster Cluster::with_one_connection() const {
  Cluster copy = *this;
  copy.kept_ = std::make_shared<Connection>();
  return copy;
}

bool Cluster::pause() const {
  if (std::chrono::steady_clock::now() + kPause > deadline_) return false;
  std::this_thread::sleep_for(kPause);
  return true;
}

}  // namespace raftctl
