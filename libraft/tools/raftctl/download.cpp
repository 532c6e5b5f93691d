#include "download.hpp"

#include <fmt/format.h>

#include <csignal>
#include <utility>

namespace raftctl {
namespace {

volatile std::sig_atomic_t is_interrupted = 0;

void check_interruption() {
  if (is_interrupted != 0) throw Failure(kNotDone, "The backup was interrupted.");
}

}  // namespace

Download::Download(const Cluster& cluster, const Node& node, bool is_local)
    : cluster_(cluster.with_one_connection()), url_(node.url), path_("/raft/backup") {
  Watch watch(cluster.renewed(), [this](const Cluster& nodes) { return saving_in(nodes.page(url_, "/raft/status")); });
  begin(node, is_local ? "?consistency=local" : "", watch);
}

Download::Download(const Cluster& cluster, const HostView& host, const std::string& replica)
    : cluster_(cluster.with_one_connection()), url_(host.url), path_("/raft/set-aside/backup") {
  Watch watch(cluster.renewed(), [&](const Cluster& hosts) {
    if (!hosts.page(url_, "/raft/options").is_null()) watch.renew();  // the host has no numbers for this copy
    return Works();
  });
  begin({url_}, "?replica=" + replica, watch);
}

void Download::begin(const Node& node, const std::string& query, Watch& watch) {
  const auto goes_on = [&watch] { return is_interrupted == 0 && watch.is_advancing(); };
  const Cluster patient = cluster_.renewed();
  Answer answer = patient.send_while(goes_on, node, path_ + query);
  while (error_word_in(answer) == "overloaded" && patient.pause()) {
    check_interruption();
    answer = patient.send_while(goes_on, node, path_ + query);
  }
  json::Value begun;
  try {
    begun = content_of(answer, url_);
  } catch (const Failure& failure) {
    check_interruption();
    if (is_worth_repeating(answer)) throw Unavailable(failure.exit_code, failure.what());
    throw;
  }
  query_ = "?id=" + text_in(begun, "id");
  size_ = number_in(begun, "size");
}

Download::~Download() {
  try {
    static_cast<void>(cluster_.renewed().send(url_, "DELETE", path_ + query_));
  } catch (...) {  // the node frees it later by itself
    return;
  }
}

std::string Download::next_piece() {
  const Cluster patient = cluster_.renewed();
  while (true) {
    check_interruption();
    Answer answer = patient.send(url_, "POST", fmt::format("{}/piece{}&offset={}", path_, query_, offset_));
    if (answer.status == 200 && !answer.body.empty()) {
      offset_ += answer.body.size();
      return std::move(answer.body);
    }
    const std::string error = error_word_in(answer);
    if ((answer.status == 0 || error == "overloaded" || error == "reply_dropped") && patient.pause()) continue;
    try {
      static_cast<void>(content_of(answer, url_));
    } catch (const Failure& failure) {
      throw Unavailable(failure.exit_code, failure.what());
    }
    throw Failure(kNotDone, url_ + " has sent only a part of the backup.");
  }
}

void Download::defer_stop_signals() {
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    const auto before = std::signal(number, [](int received) {
      is_interrupted = 1;
      static_cast<void>(std::signal(received, SIG_DFL));
    });
    if (before == SIG_IGN) static_cast<void>(std::signal(number, SIG_IGN));  // as under nohup
  }
}

}  // namespace raftctl
