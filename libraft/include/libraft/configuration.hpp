// The members of a cluster.
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>
#include <libraft/versions.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace libraft {

/// @addtogroup common_types
/// @{

/// A member of the cluster and its address.
///
/// The address is in the form that the transport expects. tcp_transport() and http_transport() ignore everything up to
/// an '@', so you can put a name there: "node-3@10.0.0.3:7000".
struct Peer {
  NodeId id;            ///< the id of the node; not zero
  std::string address;  ///< the address, in the form of the transport
  /// Identifies the disk of a voter: a random number that its storage got when it was formatted. Leave it zero. The
  /// leader fills it in when the voter answers for the first time.
  ///
  /// From then on, the node can vote only with this disk. If the disk is lost, the leader sends all data to the new
  /// one, and then changes this number.
  Incarnation incarnation = {};

  friend bool operator==(const Peer&, const Peer&) = default;
};

/// The members that a cluster should have. See RaftNode::async_change_membership().
struct Membership {
  std::vector<Peer> voters = {};    ///< they elect the leader and decide what is committed
  std::vector<Peer> learners = {};  ///< they receive the log and answer reads, but do not vote

  friend bool operator==(const Membership&, const Membership&) = default;
};

/// The priority and the metadata of a member. The guide is docs/using/leadership.md.
struct MemberAttributes {
  /// The maximum size of `metadata` in bytes. Each configuration entry and each snapshot has a copy.
  static constexpr std::size_t kMetadataBytesMax = 1024;

  NodeId id;  ///< the member
  /// The healthy voter with the highest priority leads. A voter with zero leads only until another one has its entries.
  /// The priority never decides a vote.
  std::uint32_t priority = 1;
  std::string metadata = {};  ///< any text of your service, such as a zone or the address for clients

  friend bool operator==(const MemberAttributes&, const MemberAttributes&) = default;
};

/// A change of the attributes of one member. A field without a value stays as it is. See
/// RaftNode::async_update_member().
struct MemberUpdate {
  NodeId id;                                   ///< the member
  std::optional<std::uint32_t> priority = {};  ///< see MemberAttributes::priority
  std::optional<std::string> metadata = {};    ///< see MemberAttributes::metadata

  friend bool operator==(const MemberUpdate&, const MemberUpdate&) = default;
};

/// Records which members have moved, so that a node knows whether NodeOptions::bootstrap still has their addresses.
///
/// Neither list has the members that joined later and have not moved, or whose past the cluster does not know.
struct AddressHistory {
  std::vector<NodeId> unmoved;  ///< the first members that have kept their addresses
  std::vector<NodeId> moved;    ///< the nodes to which a change gave another address, or that a change removed

  friend bool operator==(const AddressHistory&, const AddressHistory&) = default;
};

/// The members of a cluster (Ongaro's thesis, §4).
///
/// Voters elect the leader and decide what is committed. Learners receive the log but do not vote.
///
/// While a cluster changes its voters (joint consensus, §4.3), each decision needs a majority of `voters` and a
/// majority of `outgoing_voters`. To start a new cluster, set only `voters`, and `learners` if there are any.
struct Configuration {
  std::vector<Peer> voters = {};           ///< the voters; in joint consensus, the new voters
  std::vector<Peer> outgoing_voters = {};  ///< in joint consensus, the old voters; otherwise empty
  std::vector<Peer> learners = {};         ///< the members that do not vote
  std::optional<Membership> goal = {};     ///< during a change: the members that were asked for; otherwise nullopt
  /// A random number that identifies the cluster, together with its ClusterId. Leave it zero: the first leader sets it.
  /// If you start a second cluster with the same ClusterId by mistake, this number differs, and the nodes of the two
  /// clusters refuse each other's messages.
  Incarnation founder = {};
  /// The versions of the cluster from this configuration on. Leave them as they are: the leader raises them.
  Versions versions = {};
  /// The leader maintains it.
  AddressHistory addresses = {};
  /// The learners that the change in progress has added, and that leave again if it is cancelled. The leader maintains
  /// the list.
  std::vector<NodeId> joiners = {};
  /// The attributes of the members that do not have the default ones, ascending by id. Read them with attributes_of().
  /// Those in NodeOptions::bootstrap take effect with the first entry of the cluster.
  std::vector<MemberAttributes> attributes = {};

  friend bool operator==(const Configuration&, const Configuration&) = default;
};

/// Returns the attributes of the member `id`, or the default ones.
[[nodiscard]] LIBRAFT_EXPORT MemberAttributes attributes_of(const Configuration& configuration, NodeId id);

/// A configuration and the log entry that introduced it. The bootstrap configuration has the LogId zero.
struct ConfigurationAt {
  LogId at;             ///< the log entry
  Configuration value;  ///< the members from that entry on

  friend bool operator==(const ConfigurationAt&, const ConfigurationAt&) = default;
};

/// @}

}  // namespace libraft
