// A replicated SQLite database. docs/using/examples.md explains it, and shows how to run and use it.
#include "connection.hpp"
#include "import_check.hpp"
#include "page_check.hpp"
#include "replicated_database.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/libraft.hpp>
#include <libraft/storage/make_backup.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>
#include <asio/bind_executor.hpp>
#include <asio/thread_pool.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <random>
#include <string>

using namespace libraft::http;

HttpReply reply_of(const std::string& text) {
  return {std::stoi(text), text.substr(4), {}, "text/plain"};
}

HttpReply query(const ReplicatedDatabase& database, const std::string& sql) try {
  thread_local Reader reader(database);
  return reply_of(reader.query(sql));
} catch (const std::exception&) {  // it would end the process in a thread of Asio
  return error_reply(500, "internal", "The database cannot be read.");
}

// Makes node 1 the only member of a new cluster that has the contents of an ordinary database.
void import_database(const std::string& file) {
  if (std::filesystem::exists("sqlite-1") || std::filesystem::exists("sqlite-1.db")) {
    throw std::runtime_error("node 1 has data already. Move sqlite-1* away first");
  }
  const Database original = open(file, nullptr, SQLITE_OPEN_READONLY);
  if (run(original, "PRAGMA encoding; PRAGMA table_info(raft)") != "UTF-8\n") {
    throw std::runtime_error(file + " must be in UTF-8, and have no table with the name raft");
  }
  std::filesystem::remove_all("sqlite-1.tmp");  // an earlier attempt may have left it
  std::filesystem::create_directory("sqlite-1.tmp");
  // A connection that only reads skips the CHECK constraints. The search would miss them, and VACUUM could fail.
  const std::string writable = "sqlite-1.tmp/copy";
  if (const auto error = copy(original, open(writable))) throw std::system_error(error, writable);
  const std::string parts = unusable_parts(open(writable).get(), open(writable).get());
  if (!parts.empty()) {
    std::filesystem::remove_all("sqlite-1.tmp");
    throw std::runtime_error("The service cannot use these parts of " + file + ":\n" + parts +
                             "It has no pragmas, and only built-in functions that give the same result on each node. "
                             "Change a copy of the file, and import that.");
  }
  // A node can restore only a database with the default page size.
  const std::string page_size = run(open(":memory:"), "PRAGMA page_size");
  run(open(writable), "PRAGMA page_size = " + page_size + "; VACUUM INTO 'sqlite-1.tmp/db'");
  std::filesystem::remove(writable);
  run(open("sqlite-1.tmp/db"), "CREATE TABLE raft AS SELECT 0 AS applied, 1 AS foreign_keys");

  ReplicatedDatabase filled("sqlite-1.tmp/db");
  std::string reason;
  if (!libraft::make_backup(filled, "sqlite-1.tmp/backup", {}, &reason)) throw std::runtime_error(reason);
  const auto backup = libraft::open_backup("sqlite-1.tmp/backup").value();
  const libraft::RestoredNode first{{{}, {}, {1}, {std::random_device()() | 1u}}, "127.0.0.1:7021"};
  const auto restored = libraft::restore_backup(*backup, *libraft::wal_storage("sqlite-1"), first, &reason);
  std::filesystem::remove_all("sqlite-1.tmp");
  if (!restored) throw std::runtime_error(reason);
}

// Keeps other users out of the database of a node, and refuses a damaged one. Later damage ends the process.
void check_database(const std::string& name) try {
  for (const char* file : {".db", ".db-wal", ".db-shm"}) ::chmod((name + file).c_str(), 0600);
  const std::string verdict = name + ".db.damaged";  // the next process would trust the damaged page
  if (std::filesystem::exists(verdict)) throw std::runtime_error("a page has changed on the disk, says " + verdict);
  check_pages(name + ".db", [name, verdict] {
    std::ofstream(verdict).close();
    std::cerr << name << ".db is damaged: a page has changed on the disk.\n";
    std::_Exit(1);
  });
  const Database database = open(name + ".db");
  const std::string found = run(database, "PRAGMA ignore_check_constraints = ON; PRAGMA integrity_check(1)");
  if (found != "ok\n") throw std::runtime_error(found);
  const std::uint64_t noted = std::stoull(run(database, "PRAGMA application_id"));
  if (noted == 0 || in_header(noted) != in_header(std::stoull(run(database, "SELECT applied FROM raft")))) return;
  if (run(database, "PRAGMA user_version") != in_header(digest_of(database)) + '\n')
    throw std::runtime_error("its rows have changed without a command");
} catch (const std::runtime_error& error) {
  throw std::runtime_error(name + ".db cannot be used: " + error.what() + "\nIf it is damaged and the other nodes " +
                           "serve, move " + name + "* away, and start this node with --join.");
}

void serve(std::uint64_t number, bool joins) {
  const std::string name = "sqlite-" + std::to_string(number);
  check_database(name);
  const std::vector<libraft::Peer> members{{{1}, "127.0.0.1:7021"}, {{2}, "127.0.0.1:7022"}, {{3}, "127.0.0.1:7023"}};
  libraft::NodeSetup setup{.id = {number}, .folder = name, .members = members, .cluster_exists = joins};
  if (joins && number != 1) setup.join = members.front();
  setup.adjust = [](libraft::NodeOptions& options) {
    options.core.snapshot_after_entries = 1000;  // the data is in the database, so the log can be short
    options.core.trailing_entries = 100;
    options.stamps_commands = true;
  };
  asio::thread_pool readers(4);  // for queries; a client that waits for the cluster needs no thread
  auto machine = std::make_unique<ReplicatedDatabase>(name + ".db");
  const ReplicatedDatabase& database = *machine;
  const auto node = libraft::start_node(setup, std::move(machine)).value();

  const std::string url = "http://127.0.0.1:" + std::to_string(8020 + number);
  const libraft::AdminPages pages(*node, {.port_offset = 1000});
  HttpServer server({.port = static_cast<std::uint16_t>(8020 + number), .body_bytes_max = 1'000'000});
  pages.install(server);
  server.route("POST", "/execute", [&](const HttpRequest& request, const HttpAnswer& answer) {
    node->async_submit(request.body, [answer](std::error_code error, const libraft::Applied& executed) {
      answer(error ? error_reply(error) : reply_of(std::string(executed.reply.view())));
    });
  });
  server.route("POST", "/query", [&](const HttpRequest& request, const HttpAnswer& answer) {
    auto read = [&database, sql = std::string(request.body), answer](std::error_code error, libraft::LogIndex) {
      answer(error ? error_reply(error) : query(database, sql));
    };
    // Then this node has executed everything that was acknowledged before.
    node->async_read_index(asio::bind_executor(readers, std::move(read)));
  });
  if (const auto error = server.start()) throw std::system_error(error, url);
  std::cout << "Node " << number << " runs. Watch the cluster at " << url << "/ui" << std::endl;
  // An import has made this node the only member. Without --join, the others do not ask to be added.
  const libraft::Configuration stored = node->status().configuration;
  const libraft::ChangeOptions patient{.allow_silent_majority = true};  // they vote only when they have caught up
  if (!joins && stored.voters.size() == 1 && stored.addresses.moved.empty() && node->wait_leader(patient.timeout))
    node->async_change_membership({members, {}}, patient, [](std::error_code /*the change outlasts a timeout*/) {});
  ::pause();
}

int main(int argc, char** argv) try {
  ::umask(0077);                               // SQLite makes its files readable for all
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);  // otherwise all threads share a mutex for each allocation
  if (argc == 3 && std::string(argv[1]) == "--import") {
    import_database(argv[2]);
    return 0;
  }
  const bool joins = argc == 3 && std::string(argv[2]) == "--join";
  const std::string number = argc == 2 || joins ? argv[1] : "";
  if (number != "1" && number != "2" && number != "3") {
    throw std::runtime_error("Usage: replicated_sqlite 1|2|3 [--join]\n       replicated_sqlite --import FILE");
  }
  ::setenv("TZ", "UTC", 1);  // the time zone of a node must not matter either
  serve(std::stoull(number), joins);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
