// simulate(): searches for bugs in your service by running it in simulated clusters with random faults.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/components.hpp>
#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>
#include <libraft/testkit/simulation.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft::testkit {

/// @addtogroup test_your_service
/// @{

/// A generator of random numbers (splitmix64) that returns the same numbers on every machine.
///
/// Draw all random decisions of your test from it, so that a seed repeats a failure.
class Random {
 public:
  /// Creates a generator. Generators with different values of `purpose` are independent, even with the same seed.
  Random(std::uint64_t seed, std::uint64_t purpose) : state_(seed * 0x9e3779b97f4a7c15u + purpose) {
    state_ = draw() ^ (purpose << 32);
  }

  /// Returns any 64-bit number.
  [[nodiscard]] std::uint64_t draw() {
    std::uint64_t z = (state_ += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
  }
  /// Returns a number from 0 to `bound` - 1. `bound` must not be zero.
  [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return draw() % bound; }
  /// Returns a number from `low` to `high`.
  [[nodiscard]] std::uint64_t between(std::uint64_t low, std::uint64_t high) { return low + below(high - low + 1); }
  /// Returns a time span from `low` to `high`.
  [[nodiscard]] Duration between(Duration low, Duration high) {
    return low + Duration(static_cast<Duration::rep>(below(static_cast<std::uint64_t>((high - low).count()) + 1)));
  }
  /// Returns a number from `low` to `high`, with the same probability for each order of magnitude. `low` must not be
  /// zero.
  [[nodiscard]] LIBRAFT_EXPORT std::uint64_t log_between(std::uint64_t low, std::uint64_t high);
  /// Returns a time span from `low` to `high`, with the same probability for each order of magnitude.
  [[nodiscard]] Duration log_between(Duration low, Duration high) {
    return Duration(static_cast<Duration::rep>(
        log_between(static_cast<std::uint64_t>(low.count()), static_cast<std::uint64_t>(high.count()))));
  }
  /// Returns true with a probability of `parts_per_million`.
  [[nodiscard]] bool chance(std::uint64_t parts_per_million) { return below(1000000) < parts_per_million; }

 private:
  std::uint64_t state_;
};

/// The effect of one command on a map from keys to values.
struct KeyValueChange {
  std::string key;                   ///< the key; empty if the command changes nothing
  std::optional<std::string> value;  ///< the new value; nullopt removes the key
};

/// Describes the commands and queries of a key-value service, so that simulate() can check its answers.
struct KeyValueLanguage {
  std::function<KeyValueChange(std::string_view command)> change_of = {};  ///< returns the effect of a command
  /// Returns the reply to a command. `before` is the old value of the key, or null if it had none.
  std::function<Bytes(const KeyValueChange& change, const std::string* before)> reply_to = {};
  std::function<std::string(std::string_view query)> key_of = {};  ///< returns the key that a query reads
  /// Returns the answer to a query. `value` is the value of the key, or null if it has none.
  std::function<Result<Bytes>(const std::string* value)> answer_to = {};
};

/// The result of a request of a ServiceClient.
struct ClientResult {
  Bytes request;                 ///< the command or query
  bool is_query = false;         ///< false for a command
  bool is_linearizable = false;  ///< true for a command; a query without it may see any older state
  bool is_submitted = false;     ///< the command went through RaftNode::submit
  /// No error means success. After `condition::retry_safe`, the command is never executed. After
  /// `condition::outcome_unknown`, it is executed at most once, perhaps after later commands of the client.
  std::error_code error;
  Applied applied;  ///< the reply and its place in the log; only valid without an error
};

/// A simulated client that sees the results of its requests. Implement it if a command depends on earlier replies, such
/// as a compare-and-set, or to check replies.
///
/// A client has one request at a time: on_result() comes once for each request, before the next one is drawn. The last
/// request of a run may get no result. An instance belongs to one run and one thread.
struct ServiceClient {
  virtual ~ServiceClient() = default;

  /// Returns the next command. See Service::command for `number`.
  [[nodiscard]] virtual Bytes command(Random& random, std::uint64_t number) = 0;
  /// Returns the next query, or nullopt to send a command instead. By default, the client does not read.
  [[nodiscard]] virtual std::optional<std::string> query([[maybe_unused]] Random& random) { return std::nullopt; }
  /// Takes the result of the last request. Returns an empty string, or a sentence that says why the result is wrong.
  /// The sentence fails the run (rule iR4).
  [[nodiscard]] virtual std::string on_result(const ClientResult& result) = 0;
};

/// In which runs the nodes have NodeOptions::stamps_commands.
enum class Stamps {
  never,      ///< in none
  sometimes,  ///< in those with the fault "clock.wall"
  always,     ///< in all
};

/// Describes the service that simulate() tests. You must set `machine` or `durable_machine`, and `command` or `client`.
///
/// Several threads call these functions, so they must not share state.
struct Service {
  /// Creates the state machine in its initial state. It is called for each start of a node.
  std::function<std::unique_ptr<StateMachine>()> machine = {};
  /// Creates a state machine that is known to be correct. simulate() compares every reply and answer with it.
  ///
  /// Without it, simulate() uses another instance of `machine`. This finds results that differ between runs, but not
  /// results that are always wrong.
  std::function<std::unique_ptr<StateMachine>()> model = {};
  /// Describes the service if its state is a map from keys to values. Set it instead of `model`, because simulate()
  /// then checks the reads of old states without applying all commands again.
  std::optional<KeyValueLanguage> key_value = {};
  /// Returns a command that a client sends.
  ///
  /// `number` is different for each command of a run. Include it in the command, so that simulate() notices a command
  /// that is applied twice or was never sent. Use only a few different keys, so that the commands conflict.
  std::function<Bytes(Random&, std::uint64_t number)> command = {};
  /// Returns a query that a client sends. Without it, clients do not read.
  std::function<std::string(Random&)> query = {};
  /// Creates the storages on simulated disks with all their faults. Without `find`, no data is damaged.
  DiskStorage storage = wal_storages();
  /// Creates the storages instead of `storage`. Pass memory_storages to test only the state machine, which is faster.
  ///
  /// It is called once for each run, and the returned function for each start of a node. Such storages have no disk
  /// faults.
  std::function<std::function<std::unique_ptr<Storage>(NodeId)>()> memory = {};
  /// The NodeOptions::state_machine_version of your service. With the fault "process.upgrade", some nodes begin with
  /// lower ones.
  std::uint32_t state_machine_version = 0;
  /// In half of the runs, clients also use RaftNode::submit on any node, and repeat their requests on other nodes.
  /// Unless you set `client`, some runs also have an OrderedClient.
  bool uses_submit = false;
  /// Creates the clients of a run, whose ids start at 1. Set it instead of `command` and `query` to see the replies.
  std::function<std::unique_ptr<ServiceClient>(std::uint64_t id)> client = {};
  /// Opens a state machine that keeps its state in `files` and has a StateMachine::durable_index. Set it instead of
  /// `machine`. It is called for each start of a node.
  ///
  /// `files` outlives the state machine. See Simulation::state_machine_disk for its faults.
  std::function<std::unique_ptr<StateMachine>(FileSystem& files)> durable_machine = {};
  /// Returns a text that is equal exactly for equal states. It must not change the state.
  ///
  /// Set it if equal states can have different snapshot bytes, for example in the order of an unordered container.
  /// simulate() then compares these texts instead of the snapshots. It passes the state machines that you created.
  /// A state machine without snapshots needs it too.
  std::function<std::string(StateMachine& machine)> describe_state = {};
  /// Lets the disk of the state machine fill up, and its calls fail. The state machine must then throw an exception or
  /// return the error, unless it can go on without harm. With `machine`, simulate() keeps the state on that disk itself
  /// in such runs, as a snapshot.
  bool handles_disk_errors = false;
  /// Fails a large search in which a waiver exceeds its share of the runs (rule iT3 of
  /// docs/internals/checks.md). The shares fit the service of `raft_sim`; yours may need more waivers without having a
  /// bug.
  bool bounds_waivers = false;
  /// Set it to `always` if your state machine uses AppliedCommand::time(). The simulator has the wall clocks.
  Stamps stamps_commands = Stamps::never;
};

/// A run in which a rule was violated. Rule iT3 is about a whole search, so it has the first seed and no plan.
struct FailedRun {
  std::uint64_t seed = 0;         ///< the seed of the run
  std::string invariant;          ///< the id of the rule, such as "iS1"; docs/internals/checks.md explains it
  std::string sentence;           ///< a sentence that says what happened
  std::string replay;             ///< a command that repeats the run, or its SimulateOptions as C++
  std::vector<std::string> plan;  ///< the faults that cause the violation, in words
  std::size_t plan_before = 0;    ///< the number of faults before the search for fewer
};

/// The options of simulate().
struct SimulateOptions {
  std::uint64_t first_seed = 1;  ///< the seed of the first run; later runs use the next numbers
  /// The maximum number of runs, not zero. The default is one run, unless `minutes` is set.
  std::optional<std::uint64_t> seeds = {};
  std::optional<double> minutes = {};  ///< no run starts after this many minutes
  std::size_t jobs = 0;  ///< the number of runs at the same time, up to 1024; zero means one for each core
  std::optional<std::size_t> nodes = {};  ///< the number of nodes; by default, the seed decides
  bool fixed_profile = false;  ///< uses the same options and faults in every run; see docs/using/simulation.md
  /// The kinds of faults (see fault_kinds()). By default, the seed decides.
  std::optional<std::vector<std::string>> faults = {};
  /// Runs only these faults of the plan. A report gives their numbers.
  std::optional<std::vector<std::uint64_t>> only_events = {};
  std::optional<double> seconds = {};  ///< how many seconds the faults last; by default, the seed decides
  /// Compares each step of each node with a second, simple implementation of Raft (rule iS11). It usually finds an
  /// error first. Set it to false to see which other rule finds the same error.
  bool specification = true;
  std::size_t violations_max = 5;  ///< no run starts after this number of failed runs
  bool shrink = true;              ///< searches for fewer faults that cause the same violation
  /// The program that reports name to repeat a run; it must take the flags of simulate_main(). If it is empty, reports
  /// give the options for simulate() instead.
  std::string replay_command = {};
  /// Receives the seed of each run before it starts, in the thread of the run. May be empty.
  ///
  /// Use it to learn the seed if your service ends the process.
  std::function<void(std::uint64_t seed)> on_run = {};
  /// Makes each machine a GroupHost, whose shared_log replaces the storage of the Service. `nodes` is then the number
  /// of first hosts, from 3 to 5. See docs/using/simulation.md.
  bool hosts = false;
  /// With `hosts`: whether an operator changes the placement during the faults, and moves, recovers and restores
  /// groups. That needs snapshots. By default, each odd seed has such an operator.
  std::optional<bool> placement = {};
  /// Receives a failed run at once, before the search for fewer faults, in the thread of the run. May be empty.
  std::function<void(const FailedRun&)> on_finding = {};
};

/// The result of simulate().
struct SimulateReport {
  std::uint64_t seeds = 0;            ///< the number of runs
  std::uint64_t first_seed = 0;       ///< the seed of the first run
  double simulated_hours = 0;         ///< the simulated time of all clusters together
  double real_seconds = 0;            ///< the real time
  std::size_t jobs = 0;               ///< the number of runs at the same time
  std::uint64_t events = 0;           ///< the number of simulated steps
  std::uint64_t requests = 0;         ///< the number of client requests that succeeded
  std::uint64_t crashes = 0;          ///< the number of crashed nodes
  std::uint64_t twice = 0;            ///< the number of runs that were repeated to check that the result is the same
  std::vector<FailedRun> violations;  ///< the failed runs, by seed
  /// How often each kind of fault occurred (see fault_kinds()). A fault that lasts for a whole run counts once.
  std::map<std::string, std::uint64_t> faults;
  /// How often each effect of the faults occurred, such as a lost message or a crash. See docs/using/simulation.md.
  std::map<std::string, std::uint64_t> effects;
  std::map<std::string, std::uint64_t> marks;  ///< how often each coverage mark was reached
  /// How many runs used each waiver, that is, helped the cluster or left out a check. Unused waivers are absent.
  std::map<std::string, std::uint64_t> waivers = {};
  /// How often each pair of features, such as "relay + repair", became active at the same moment in one group.
  std::map<std::string, std::uint64_t> pairs = {};
};

/// Returns a sentence that describes the first invalid option, or an empty string if all are valid.
[[nodiscard]] LIBRAFT_EXPORT std::string validate(const Service& service, const SimulateOptions& options);
/// Runs your service in simulated clusters with random faults and checks every answer.
///
/// ```cpp
/// Service service;
/// service.machine = [] { return std::make_unique<MyStateMachine>(); };
/// service.command = [](Random&, std::uint64_t number) { return Bytes("add " + std::to_string(number)); };
/// service.query = [](Random&) { return std::string("sum"); };
///
/// SimulateOptions options;
/// options.seeds = 1000;
/// const SimulateReport report = simulate(service, options);
/// std::cout << to_text(report);
/// return exit_code(report);
/// ```
///
/// Each seed is one run. The seed determines the size of the cluster, its options, the clients and the faults. After
/// the faults end, the cluster must make progress again. At the end, all nodes must agree. A failed run comes with the
/// options that repeat it exactly.
///
/// An exception from your service counts as a violation. If your service ends the process, the report is lost:
/// `SimulateOptions::on_run` then tells you the seed.
///
/// Throws std::invalid_argument if validate() finds a problem. The guide is docs/using/simulation.md. For a test
/// program with a command line, call simulate_main().
[[nodiscard]] LIBRAFT_EXPORT SimulateReport simulate(const Service& service, const SimulateOptions& options);
/// Returns a summary in a few lines, and a description of each violation.
[[nodiscard]] LIBRAFT_EXPORT std::string to_text(const SimulateReport& report);
/// Returns a table that says how often each fault, effect, coverage mark and waiver occurred.
[[nodiscard]] LIBRAFT_EXPORT std::string counts_of(const SimulateReport& report);
/// Returns the report as one line of JSON.
[[nodiscard]] LIBRAFT_EXPORT std::string to_json(const SimulateReport& report);

/// Returns the exit code for a program that calls simulate().
///
/// 0 means success, and 1 means that a rule was violated. 3 means that at least 1000 seeds ran, but some coverage mark
/// was never reached.
[[nodiscard]] LIBRAFT_EXPORT int exit_code(const SimulateReport& report);

/// Describes the program that calls simulate_main(). All fields may be empty.
struct SimulateProgram {
  std::string about = {};    ///< the first sentence of `--help`
  std::string version = {};  ///< for `--version`; by default, it prints the version of libraft
  /// The shell command that starts the program in the replay line of a report. The default is `argv[0]`. Set it if your
  /// program takes arguments of its own before it calls simulate_main().
  std::string command = {};
};

/// Runs simulate() as the command line demands, prints the report, and returns the exit status for `main`.
///
/// It gives your test program the flags and the output of `raft_sim`; `--help` lists the flags. The status is that of
/// exit_code(), or 2 if the arguments or the service are invalid. A report names your program in the command that
/// repeats a failure.
///
/// If your service ends the process with SIGABRT, SIGBUS, SIGFPE, SIGILL or SIGSEGV, the seed is printed to the
/// standard error. The handlers for these signals are installed during the call, so only one thread may call it at a
/// time.
[[nodiscard]] LIBRAFT_EXPORT int simulate_main(int argc, const char* const* argv, const Service& service,
                                               const SimulateProgram& program = {});

/// The recording of one run.
struct RunRecord {
  std::string trace;                   ///< one line for each event
  std::string html;                    ///< the same as a self-contained web page
  std::optional<FailedRun> violation;  ///< the violation, if there was one, with all faults of the run
};

/// Records the run with the seed `options.first_seed`. Throws like simulate().
[[nodiscard]] LIBRAFT_EXPORT RunRecord record(const Service& service, const SimulateOptions& options);

/// A kind of fault that simulate() can cause.
struct FaultKind {
  std::string_view name;         ///< the name, such as "network.partition"
  std::string_view description;  ///< a description for people
};
/// Returns all kinds of faults.
[[nodiscard]] LIBRAFT_EXPORT std::vector<FaultKind> fault_kinds();

/// @}

}  // namespace libraft::testkit
