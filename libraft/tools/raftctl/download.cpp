#include "download.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <utility>

namespace raftctl {
namespace {

volatile std::sig_atomic_t is_interrupted = 0;

void check_interruption() {
  if (is_interrupted != 0) throw Failure(kNotDone, "The backup was interrupted.");
}

/// A terminal gets one line that changes, and a log one line for each tenth.
void show_progress(std::uint64_t before, std::uint64_t done, std::uint64_t size) {
  const bool is_terminal = isatty(STDERR_FILENO) != 0;
  if (!is_terminal && (10 * before / size == 10 * done / size || (before == 0 && done == size))) return;
  const char end = is_terminal && done < size ? '\r' : '\n';
  std::fputs(fmt::format("{:3} % of {} bytes{}", 100 * done / size, size, end).c_str(), stderr);
}

}  // namespace

Download::Download(const Cluster& cluster, const Node& node, bool is_local)
    : cluster_(cluster.with_one_connection()), url_(node.url), path_("/raft/backup") {
  begin([&](const Cluster& patient) {
    return patient.send(node, "POST", is_local ? path_ + "?consistency=local" : path_);
  });
}

Download::Download(const Cluster& cluster, const HostView& host, const std::string& replica)
    : cluster_(cluster.with_one_connection()), url_(host.url), path_("/raft/set-aside/backup") {
  begin([&](const Cluster& patient) {
    return patient.without_timeout().send(url_, "POST", path_ + "?replica=" + replica);
  });
}

void Download::begin(const std::function<Answer(const Cluster&)>& request) {
  const Cluster patient = cluster_.renewed();
  Answer answer = request(patient);
  while (error_word_in(answer) == "overloaded" && patient.pause()) {
    check_interruption();
    answer = request(patient);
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
      show_progress(offset_, offset_ + answer.body.size(), size_);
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
