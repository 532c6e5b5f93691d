// Components: the parts that a node is made of. Applied: the result of its requests.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <memory>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The parts that you give to RaftNode::create. The node keeps them until it is destroyed.
///
/// The transport, the storage and the state machine are required.
struct Components {
  std::unique_ptr<Transport> transport = {};         ///< carries messages to the other members
  std::unique_ptr<Storage> storage = {};             ///< keeps the term, the vote, the log and the snapshots
  std::unique_ptr<StateMachine> state_machine = {};  ///< applies the commands
  std::shared_ptr<Observer> observer = {};           ///< receives events; may be null
  std::shared_ptr<Logger> logger = {};               ///< receives log lines; may be null
};

/// The result of RaftNode::submit, RaftNode::propose and RaftNode::query.
struct Applied {
  LogIndex index;  ///< the log index of the command; for a query, the last entry that the answer reflects
  Term term;       ///< the term of the entry at `index`
  Bytes reply;     ///< the reply of the state machine
};

/// @}

}  // namespace libraft
