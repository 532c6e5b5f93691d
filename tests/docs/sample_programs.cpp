// The samples of the guides as one program, so that their headers are compiled once.
//
//     sample_programs embedding                 runs docs/samples/embedding.cpp
//     sample_programs embedding::AddressBook    runs this state machine of a sample or an example with arbitrary bytes
#include "any_bytes.hpp"
#include "joined_samples.hpp"
#include "support/temporary_directory.hpp"

#ifdef LIBRAFT_HAS_KVSERVER
#include "kv/map_state_machine.hpp"
#endif

#include <iomanip>
#include <iostream>
#include <set>
#include <sstream>

namespace {

using libraft::NodeId;
using libraft::StateMachine;
using libraft::test::Fields;
using libraft::test::Subject;

template <typename Machine>
Subject subject_with(std::string (*command)(const Fields&)) {
  return {[](NodeId) -> std::unique_ptr<StateMachine> { return std::make_unique<Machine>(); }, command};
}

std::string any_command(const Fields& it) {
  return it.value;
}

std::string counter_command(const Fields& it) {
  return std::array{"up", "down", "add"}.at(it.number % 3);
}

std::string address_command(const Fields& it) {
  return it.key + '=' + it.value;
}

std::string lease_command(const Fields& it) {
  return "acquire " + it.key;
}

std::string note_command(const Fields& it) {
  return it.number % 4 == 0 ? "remove " + it.key : "put " + it.key + ' ' + it.value;
}

/// The bug that this sample shows stays: its replies and its snapshots depend on the order of an unordered container.
Subject auction() {
  Subject subject = subject_with<simulate::Auction>(
      [](const Fields& it) { return it.key + ' ' + std::to_string(it.number) + it.value; });
  subject.has_stable_replies = false;
  subject.state = [](StateMachine& machine, NodeId) {
    std::istringstream saved(libraft::test::saved_state(machine));
    std::multiset<std::string> lines;
    for (std::string line; std::getline(saved, line);) lines.insert(line);
    std::string sorted;
    for (const std::string& line : lines) sorted += line + '\n';
    return sorted;
  };
  return subject;
}

Subject durable_journal() {
  const auto tables = std::make_shared<std::map<NodeId, state_machine::Table>>();
  Subject subject{[tables](NodeId id) { return std::make_unique<state_machine::Journal>((*tables)[id]); }, any_command};
  subject.state = [tables](StateMachine&, NodeId id) {
    std::ostringstream text;
    for (const std::string& event : tables->at(id).events) text << std::quoted(event);
    return text.str();
  };
  return subject;
}

[[maybe_unused]] Subject strict(Subject subject) {
  subject.fails_at_unknown_command = true;
  return subject;
}

[[maybe_unused]] std::string lock_command(const Fields& it) {
  const std::string number = ' ' + std::to_string(it.number);
  if (it.number % 2 == 0) return "acquire " + it.key + ' ' + it.value + number;
  return std::array{"renew ", "release ", "expire "}.at(it.number % 3) + it.key + number + it.value;
}

[[maybe_unused]] std::string shard_command(const Fields& it) {
  if (it.number % 4 == 0) return "put " + it.value;
  std::ostringstream command;
  command << (it.number % 4 == 1 ? "delete " : "put ") << std::quoted(it.key) << std::quoted(it.value);
  return command.str();
}

#ifdef LIBRAFT_HAS_KVSERVER
std::string map_command(const Fields& it) {
  if (it.number % 4 == 0) return kvserver::encode(kvserver::DeleteCommand{it.key});
  return kvserver::encode(kvserver::SetCommand{it.key, it.value});
}
#endif

#ifdef LIBRAFT_HAS_REPLICATED_SQLITE
std::string sql_command(const Fields& it) {
  if (it.number % 4 == 0) return it.value;
  if (it.number % 7 == 0) return "EXPLAIN SELECT * FROM json_each('[1]')";
  return "CREATE TABLE IF NOT EXISTS t (at, text); INSERT INTO t VALUES (datetime(), '" + it.value + "')";
}

/// SQLite has real files, which a simulated crash leaves intact.
Subject database() {
  const auto folder = std::make_shared<libraft::test::TemporaryDirectory>();
  const auto file = [folder](NodeId id) { return *folder / std::to_string(id.value); };
  return {[file](NodeId id) { return std::make_unique<replicated_sqlite::ReplicatedDatabase>(file(id)); }, sql_command,
          [](StateMachine& it, NodeId) {
            replicated_sqlite::Reader reader(static_cast<replicated_sqlite::ReplicatedDatabase&>(it));
            return reader.query("SELECT at, hex(text) FROM t");
          }};
}
#endif

Subject subject_named(const std::string& name) {
  if (name == "coroutine::Count") return subject_with<coroutine::Count>(any_command);
  if (name == "embedding::AddressBook") return subject_with<embedding::AddressBook>(address_command);
  if (name == "existing_data::Ledger") return subject_with<existing_data::Ledger>(any_command);
  if (name == "expiry::Lease") return subject_with<expiry::Lease>(lease_command);
  if (name == "feed::Journal") return subject_with<feed::Journal>(any_command);
  if (name == "groups::Shard") return subject_with<groups::Shard>(any_command);
  if (name == "local_cluster::Counter") return subject_with<local_cluster::Counter>(counter_command);
  if (name == "membership::Text") return subject_with<membership::Text>(any_command);
  if (name == "service::Sum") return subject_with<service::Sum>(counter_command);
  if (name == "simulate::Auction") return auction();
  if (name == "state_machine::Journal") return durable_journal();
  if (name == "state_machine::NoteKeeper") return subject_with<state_machine::NoteKeeper>(note_command);
#ifdef LIBRAFT_HAS_ADMIN_PAGES
  if (name == "admin_pages::NoState") return subject_with<admin_pages::NoState>(any_command);
#endif
#ifdef LIBRAFT_HAS_COUNTER
  if (name == "counter::Counter") return subject_with<counter::Counter>(counter_command);
#endif
#ifdef LIBRAFT_HAS_KVSERVER
  if (name == "kvserver::MapStateMachine") return strict(subject_with<kvserver::MapStateMachine>(map_command));
#endif
#ifdef LIBRAFT_HAS_LOCK_SERVICE
  if (name == "lock_service::Locks") return strict(subject_with<lock_service::Locks>(lock_command));
#endif
#ifdef LIBRAFT_HAS_REPLICATED_SQLITE
  if (name == "replicated_sqlite::ReplicatedDatabase") return database();
#endif
#ifdef LIBRAFT_HAS_SHARDED
  if (name == "sharded::Shard") return strict(subject_with<sharded::Shard>(shard_command));
#endif
  throw std::runtime_error("this name is unknown. Add each new state machine to subject_named()");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "Usage: sample_programs SAMPLE[::STATE_MACHINE]\n";
    return 2;
  }
  const std::string name = argv[1];
  if (kSampleMains.contains(name)) return kSampleMains.at(name)();
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    try {
      libraft::test::AnyBytesRun(subject_named(name), seed).run();
    } catch (const std::exception& error) {
      std::cerr << name << ", seed " << seed << ": " << error.what() << '\n';
      return 1;
    }
  }
}
