// The entry that begins a change of the voters.
#pragma once

#include <libraft/codec.hpp>
#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>

#include <string>
#include <utility>

namespace libraft::test {

/// Node 1 hands the cluster over to node 2.
inline Entry joint_entry(LogId id) {
  Configuration joint;
  joint.voters = {{{2}, "two"}};
  joint.outgoing_voters = {{{1}, "one"}};
  std::string data;
  encode(joint, data);
  return {id, EntryKind::configuration, Bytes(std::move(data))};
}

}  // namespace libraft::test
