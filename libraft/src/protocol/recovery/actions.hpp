// What the handshake and the source of a repair want done.
#pragma once

#include "codec/rpc.hpp"

#include <optional>

namespace libraft::protocol {

/// Replaces the stored metadata (Storage::write_memo). No message waits for this write.
struct StoreMetadata {
  Bytes bytes;
};

/// A handshake has proven that this core must not go on. See startup.hpp for the next one.
struct Revelation {
  enum class Kind {
    rolled_back,  ///< `witness` has seen a start of this node that its disk does not know
    split_brain,  ///< `witness` belongs to an older cluster that lists this node, or to a recovered one
  };
  Kind kind = Kind::rolled_back;
  NodeId witness;
  Incarnation founder;  ///< of the cluster of the witness
};

/// Comes back to RepairSource::on_found(). If the stored snapshots are placeholders, replace `snapshot` before.
struct FindSnapshot {
  Routing route;
  rpc::EntriesWanted wanted;
  std::optional<SnapshotMeta> snapshot;  ///< the one that this node can supply; at first the stored one
};

/// Reads entries from the beginning of `range`, which may be empty. offer_after() makes the reply from them.
struct SupplyEntries {
  Routing route;
  rpc::EntriesOffer offer;
  IndexRange range;
};

/// Reads a part of a snapshot. The reply is a SnapshotPart, or Declined.
struct SupplySnapshot {
  Routing route;
  rpc::SnapshotWanted wanted;
};

/// The node no longer tells `peer` that a torn write may have destroyed a copy of `entry`. That may lose data.
struct CopyGivenUp {
  NodeId peer;
  LogId entry;
};

}  // namespace libraft::protocol
