// WalWorld: whole nodes with wal_storage() on simulated disks, which a test can damage.
#pragma once

#include "node_world.hpp"
#include "support/catch.hpp"

#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace libraft::test {

/// Outlives the nodes of a WalWorld.
struct WalDisks {
  std::map<NodeId, testkit::FaultFileSystem> disks;
};

class WalWorld : private WalDisks, public NodeWorld {
 public:
  explicit WalWorld(std::uint64_t voters, const std::function<void(base::NodeSettings&)>& adjust = {})
      : NodeWorld(voters, adjust), voters_(voters) {
    for (std::uint64_t id = 1; id <= voters; ++id) {
      (*this)[id].wrap_storage = [files = &disk((*this)[id])](const std::unique_ptr<Storage>&) {
        return wal_storage("/data", {.files = files, .segment_bytes = 4096});
      };
    }
  }

  testkit::FaultFileSystem& disk(const Member& member) { return disks[member.id]; }

  /// Starts all nodes, and waits until the cluster has raised its version.
  Member& start() {
    create_and_start_all();
    Member& first = elect();
    pass(1s);
    return first;
  }
  void restart(Member& member) {
    member.crash();
    create_and_start(member);
    run();
  }
  void stop_all() {
    for (std::uint64_t id = 1; id <= voters_; ++id) (*this)[id].crash();
  }
  /// Commits the commands, and lets all running nodes apply them.
  void write(std::initializer_list<const char*> commands) {
    for (const char* command : commands) {
      const auto done = elect().propose(command);
      REQUIRE(run_until([&] { return done->calls == 1; }));
      REQUIRE(done->is_done());
    }
    pass(300ms);
  }
  /// Lets each running node take a snapshot.
  void take_snapshots() {
    for (std::uint64_t id = 1; id <= voters_; ++id) {
      if ((*this)[id].node) (*this)[id].snapshot();
    }
    pass(100ms);
  }

  /// Flips a bit of `text` in the first file whose path contains `name` and that has the text.
  void flip(const Member& member, std::string_view name, std::string_view text) {
    for (const std::string& path : disk(member).paths()) {
      const std::size_t at = disk(member).contents(path).value_or("").find(text);
      const bool is_live = path.find("damaged") == std::string::npos && !path.ends_with(".tmp");
      if (!is_live || path.find(name) == std::string::npos || at == std::string::npos) continue;
      REQUIRE(disk(member).overwrite(path, at, std::string(1, static_cast<char>(text.front() ^ 1))));
      return;
    }
    FAIL("no file has the text");
  }

  /// Returns true once each node has applied exactly these commands and takes part fully.
  bool all_reach(const std::vector<std::string>& commands) {
    const bool is_reached = run_until([&] {
      for (std::uint64_t id = 1; id <= voters_; ++id) {
        const Member& member = (*this)[id];
        if (!member.node) continue;
        const Status status = member.status();
        const bool is_well = status.state == NodeState::running && status.repair.empty() && status.abstention.empty();
        if (!is_well || !status.leader || member.machine->commands != commands) return false;
      }
      return true;
    });
    for (std::uint64_t id = 1; id <= voters_ && !is_reached; ++id) {
      for (const std::string& line : (*this)[id].logger->lines) UNSCOPED_INFO("node " << id << ": " << line);
    }
    return is_reached;
  }

 private:
  const std::uint64_t voters_;
};

inline bool mentions(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

}  // namespace libraft::test
