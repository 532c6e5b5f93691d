// Inspection: shows a running node to the checks of the testkit, by coverage marks, gauges and the steps of its core.
#pragma once

#include "core/tombstone.hpp"
#include "protocol/marks.hpp"

#include "base/limits.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <cstddef>

namespace libraft::node {

using protocol::kMarkCount;
using protocol::Mark;
using protocol::Marks;

/// The content of a queue.
struct Fill {
  std::size_t count = 0;
  std::size_t bytes = 0;  ///< as charged to the queue's bound; zero if only the count is bounded

  friend bool operator==(const Fill&, const Fill&) = default;
};

/// The content of all queues of a node.
struct Gauges {
  // The inbox is empty after each run of the protocol lane, so these are what it held when it was last emptied. One
  // item may be larger than the bound in bytes.
  Fill messages;  ///< and hints of the transport
  Fill requests;  ///< without start and stop, which have no bound, and without refused ones

  std::size_t requests_waiting = 0;  ///< taken from the inbox and not completed

  Fill write;               ///< entries in the current write
  Fill unwritten;           ///< entries that wait for the next write
  Fill apply;               ///< entries at the state machine
  Fill unapplied;           ///< entries that wait for the state machine
  std::size_t queries = 0;  ///< at the state machine or waiting for it

  std::size_t held_messages = 0;   ///< that wait for a write
  std::size_t log_reads = 0;       ///< that wait for the reads lane
  std::size_t chunks_to_send = 0;  ///< that wait for the reads lane
  Fill chunks_to_store;            ///< that wait for the background lane
  std::size_t saves = 0;           ///< of the node's own snapshots, that wait for the background lane

  bool is_asleep = false;  ///< see Status::is_asleep

  Marks marks;  ///< since the node was created
};

/// The work of a node that counts against the permits of its host.
struct PermitsHeld {
  std::size_t elections = 0;
  std::size_t transfers = 0;
  std::size_t restores = 0;
};

/// One step of a core. The references are valid during the call only.
struct CoreStep {
  const Event& event;
  const Effects& effects;
  const CoreStatus& before;
  const CoreStatus& after;
  bool omits_replies = false;  ///< see CoreStart
  core::Tombstone tombstone = {};
  bool is_loss_accepted = false;  ///< RaftNode::accept_loss was called for this core
};

/// Observes each step of a core, on the protocol lane. Must not throw.
struct CoreListener {
  virtual void on_core_started(const base::CoreSettings& options, const CoreStart& start, const CoreStatus& status) = 0;
  /// Called before the effects are carried out. Not called for a step that violated an invariant.
  virtual void on_core_step(const CoreStep& step) = 0;
  /// The node gives up its core and opens its storage again. Its state machine stays, and another core may follow.
  virtual void on_core_ended() {}

 protected:
  ~CoreListener() = default;
};

}  // namespace libraft::node
