// Services of users: clients that see replies, snapshots in any order, and simulate_main().
#include "run/settings.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <sstream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

using namespace libraft;
using namespace libraft::testkit;

namespace {

/// Counts the commands "<client> <number>" of each client, and replies with the count. A query is a client.
class ClientCounts final : public StateMachine {
 public:
  /// `rotation` changes the order in its snapshots. If `forgets`, a restore loses the count of "0", which no reply
  /// shows.
  explicit ClientCounts(std::size_t rotation = 0, bool forgets = false) : rotation_(rotation), forgets_(forgets) {}

  void apply(ApplyBatch& batch) override {
    for (AppliedCommand& command : batch) {
      ++counts_[0];
      command.reply(std::to_string(++counts_.at(std::stoull(std::string(command.command())))));
    }
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(text(rotation_))); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto bytes = read_all(snapshot, 10000);
    if (!bytes) return bytes.error();
    std::istringstream in{std::string(bytes->view())};
    for (std::size_t client = 0; in >> client;) in >> counts_.at(client);
    if (forgets_) counts_[0] = rotation_;
    return {};
  }
  Result<Bytes> query(std::string_view client) override {
    return Bytes(std::to_string(counts_.at(std::stoull(std::string(client)))));
  }
  [[nodiscard]] std::string text(std::size_t rotation) const {
    std::string lines;
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      const std::size_t client = (i + rotation) % counts_.size();
      lines += std::to_string(client) + ' ' + std::to_string(counts_[client]) + '\n';
    }
    return lines;
  }

 private:
  std::array<std::uint64_t, 33> counts_{};
  std::size_t rotation_;
  bool forgets_;
};

struct ResultsSeen {
  std::uint64_t submitted = 0;
  std::uint64_t proposed = 0;
  std::uint64_t answers = 0;
  std::uint64_t unknown = 0;
};

/// Checks all promises of ClientResult: its count lies between its successes and the commands that may have run.
class CountingClient final : public ServiceClient {
 public:
  CountingClient(std::uint64_t id, ResultsSeen& seen) : id_(std::to_string(id)), seen_(seen) {}

  Bytes command(Random&, std::uint64_t number) override { return Bytes(send(id_ + ' ' + std::to_string(number))); }
  std::optional<std::string> query(Random&) override { return send(id_); }
  std::string on_result(const ClientResult& result) override {
    if (result.request.view() != std::exchange(open_, "")) return "the result is for another request";
    if (!result.is_query && result.error != condition::retry_safe) ++most_;
    if (!result.is_query && result.error == condition::outcome_unknown) ++seen_.unknown;
    if (result.error) return {};
    ++(result.is_query ? seen_.answers : result.is_submitted ? seen_.submitted : seen_.proposed);
    if (!result.is_query) ++least_;
    const std::uint64_t count = std::stoull(std::string(result.applied.reply.view()));
    if (count > most_ || (result.is_linearizable && count < least_)) return "the count is wrong";
    return {};
  }

 private:
  std::string send(std::string request) {
    if (!open_.empty()) throw std::logic_error("a request got no result");
    open_ = request;
    return request;
  }

  std::string id_;
  ResultsSeen& seen_;
  std::string open_;
  std::uint64_t least_ = 0;
  std::uint64_t most_ = 0;
};

/// Calls `judge` for each result.
class JudgingClient final : public ServiceClient {
 public:
  explicit JudgingClient(std::string (*judge)()) : judge_(judge) {}
  Bytes command(Random&, std::uint64_t number) override { return Bytes("1 " + std::to_string(number)); }
  std::string on_result(const ClientResult&) override { return judge_(); }

 private:
  std::string (*judge_)();
};

Service counts_service() {
  Service service;
  service.machine = [] { return std::make_unique<ClientCounts>(); };
  service.memory = memory_storages;
  return service;
}

Service judged_service(std::string (*judge)()) {
  Service service = counts_service();
  service.client = [judge](std::uint64_t) { return std::make_unique<JudgingClient>(judge); };
  return service;
}

/// No two state machines of a run write their snapshots in the same order.
Service rotating_service(bool forgets) {
  Service service = counts_service();
  service.machine = [forgets, made = std::make_shared<std::size_t>()] {
    return std::make_unique<ClientCounts>(++*made, forgets);
  };
  service.command = [](Random&, std::uint64_t number) { return Bytes("1 " + std::to_string(number)); };
  return service;
}

SimulateOptions counts_runs(std::uint64_t seeds) {
  SimulateOptions options;
  options.seeds = seeds;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = 10;
  options.faults = std::vector<std::string>{"process.crash", "network.partition", "request.snapshot"};
  options.shrink = false;
  options.violations_max = 1;
  return options;
}

struct ProgramEnd {
  int status = -1;
  int signal = 0;
  std::string output;  ///< both streams
};

/// Runs simulate_main() in a child process with the default action for all signals.
ProgramEnd run_program(const Service& service, const std::vector<std::string>& words,
                       const SimulateProgram& about = {}) {
  std::array<int, 2> ends{};
  REQUIRE(pipe(ends.data()) == 0);
  REQUIRE(std::fflush(nullptr) == 0);
  const pid_t child = fork();
  if (child == 0) {
    for (const int signal : {SIGABRT, SIGSEGV}) std::signal(signal, SIG_DFL);
    for (const int stream : {STDOUT_FILENO, STDERR_FILENO}) dup2(ends[1], stream);
    std::vector<const char*> argv;
    argv.reserve(words.size());
    for (const std::string& word : words) argv.push_back(word.c_str());
    const int status = simulate_main(static_cast<int>(argv.size()), argv.data(), service, about);
    _exit(std::fflush(nullptr) == 0 ? status : 99);
  }
  close(ends[1]);
  ProgramEnd end;
  std::array<char, 256> piece{};
  for (ssize_t size = 0; (size = read(ends[0], piece.data(), piece.size())) > 0;) {
    end.output.append(piece.data(), static_cast<std::size_t>(size));
  }
  close(ends[0]);
  int status = 0;
  REQUIRE(waitpid(child, &status, 0) == child);
  if (WIFSIGNALED(status)) end.signal = WTERMSIG(status);
  if (WIFEXITED(status)) end.status = WEXITSTATUS(status);
  return end;
}

std::string line_after(const std::string& text, const std::string& words) {
  const std::size_t at = text.find(words);
  REQUIRE(at != std::string::npos);
  const std::size_t begin = at + words.size();
  return text.substr(begin, text.find('\n', begin) - begin);
}

std::vector<std::string> words_in(const std::string& line) {
  std::istringstream in(line);
  std::vector<std::string> words;
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

}  // namespace

TEST_CASE("a client gets one result for each request, and its commands run at most once") {
  ResultsSeen seen;
  Service service = counts_service();
  service.client = [&seen](std::uint64_t id) { return std::make_unique<CountingClient>(id, seen); };
  service.uses_submit = true;
  const SimulateReport report = simulate(service, counts_runs(4));
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(seen.submitted > 0);
  CHECK(seen.proposed > 0);
  CHECK(seen.answers > 0);
  CHECK(seen.unknown > 0);
}

TEST_CASE("iR4: a client fails the run with its sentence, and the report names no other program") {
  SimulateOptions options = counts_runs(1);
  options.seconds = 1.2345678;
  options.faults = std::vector<std::string>{"network.loss", "process.crash"};
  const SimulateReport report = simulate(judged_service([] { return std::string("too dear"); }), options);
  REQUIRE(report.violations.size() == 1);
  CHECK(report.violations[0].invariant == "iR4");
  CHECK(report.violations[0].sentence.ends_with(": too dear"));
  CHECK(report.violations[0].replay ==
        "SimulateOptions options; options.first_seed = 1; options.nodes = 3; options.seconds = 1.2345678; "
        "options.faults = std::vector<std::string>{\"network.loss\", \"process.crash\"};");
}

TEST_CASE("the trace and the page of a failed run show the name of the invariant") {
  const auto run = record(judged_service([] { return std::string("too dear"); }), counts_runs(1));
  CHECK(run.trace.find("VIOLATION of iR4 (clients accept every result): ") != std::string::npos);
  CHECK(run.html.find("Violation of iR4 (clients accept every result): ") != std::string::npos);
}

TEST_CASE("an exception of a client is a violation") {
  const Service service = judged_service([]() -> std::string { throw std::runtime_error("out of ink"); });
  const SimulateReport report = simulate(service, counts_runs(1));
  REQUIRE(report.violations.size() == 1);
  CHECK(report.violations[0].sentence.ends_with("the service threw: out of ink"));
}

TEST_CASE("snapshots of equal states may differ only if the service describes its state") {
  const bool diverges = GENERATE(false, true);
  Service service = rotating_service(diverges);
  const auto verdict = [&] {
    const SimulateReport report = simulate(service, counts_runs(diverges ? 10 : 2));
    return report.violations.empty() ? "" : report.violations[0].invariant;
  };
  CHECK(verdict() == "iS7");
  service.describe_state = [](StateMachine& machine) { return dynamic_cast<ClientCounts&>(machine).text(0); };
  CHECK(verdict() == (diverges ? "iS7" : ""));
}

TEST_CASE("the replay line names the program of the user, and repeats the failure") {
  const Service service = judged_service([] { return std::string("too dear"); });
  // Without the faults that change the members, this seed draws a smaller cluster than the one that was shrunk.
  SimulateOptions no_faults;
  no_faults.faults.emplace();
  std::uint64_t seed = 1;
  while (settings_of(seed, {}).simulation.nodes == settings_of(seed, no_faults).simulation.nodes) ++seed;
  const ProgramEnd first = run_program(service, {"bin/auction", "--seed", std::to_string(seed), "--jobs=1"});
  CHECK(first.status == 1);
  const std::string replay = line_after(first.output, "repeat it with: ");
  CHECK(replay.starts_with("bin/auction --seed " + std::to_string(seed)));
  const ProgramEnd again = run_program(service, words_in(replay + " --no-shrink --jobs 1"));
  CHECK(again.status == 1);
  CHECK(line_after(again.output, "\n  at ") == line_after(first.output, "\n  at "));

  const auto program_in = [&](const SimulateProgram& program) {
    const ProgramEnd end = run_program(service, {"Bob's tests/a=b", "--no-shrink", "--jobs", "1"}, program);
    return line_after(end.output, "repeat it with: ");
  };
  CHECK(program_in({}) == R"('Bob'\''s tests/a=b' --seed 1)");
  CHECK(program_in({.command = "tests auction"}) == "tests auction --seed 1");
}

TEST_CASE("simulate_main says what is wrong with its arguments or its service") {
  const Service service = judged_service([] { return std::string(); });
  const auto complaint = [](const Service& tested, const std::string& line) {
    const ProgramEnd end = run_program(tested, words_in("bin/auction " + line));
    CHECK(end.status == 2);
    return end.output.substr(0, end.output.find('\n'));
  };
  CHECK(complaint(service, "--seeds") == "--seeds: 1 required N missing");
  CHECK(complaint(service, "--see 1") == "The following argument was not expected: --see");
  CHECK(complaint(service, "--seed 1 --seed=2") == "--seed: At Most 1 required but received 2");
  CHECK(complaint(service, "--minutes nan") == "--minutes: \"nan\" is not a number of at least 0.");
  CHECK(complaint(service, "--minutes= --seed=1") == "--minutes: \"\" is not a number of at least 0.");
  CHECK(complaint(service, "--profile slow") == "--profile: slow not in {swarm,fixed}");
  CHECK(complaint(service, "--trace") == "auction: --trace, --html and --events need --seed.");
  CHECK(complaint(service, "--faults x").ends_with("or bin/auction --faults list."));
  CHECK(complaint({}, "") == "auction: Service::machine is missing.");
  CHECK(run_program(service, {"bin/auction", "--version"}).output.starts_with("auction (libraft "));
  CHECK(run_program(service, {"auction", "-h"}, {.about = "Sells."}).output.starts_with("Sells. Each seed"));
}

TEST_CASE("a run that ends the process reports its seed, and the process ends with the same signal") {
  const std::vector<std::string> words{"bin/auction", "--jobs=1", "--seed=18446744073709551615",
                                       GENERATE("--counts", "--trace")};
  const ProgramEnd aborted = run_program(judged_service([]() -> std::string { std::abort(); }), words);
  CHECK(aborted.signal == SIGABRT);
  CHECK(aborted.output == "auction: crashed in seed 18446744073709551615\n");
  const ProgramEnd raised = run_program(judged_service([] { return std::to_string(std::raise(SIGSEGV)); }), words);
  CHECK(raised.signal == SIGSEGV);
  CHECK(raised.output == aborted.output);
}
