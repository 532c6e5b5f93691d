// GroupHost: many Raft groups in one process, with one log, one port and a few threads.
#pragma once

#include <libraft/backup.hpp>
#include <libraft/export.hpp>
#include <libraft/feed.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>
#include <libraft/placement.hpp>
#include <libraft/problem.hpp>
#include <libraft/raft_node.hpp>
#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage/shared_log.hpp>
#include <libraft/tls.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The limits that all groups of a host share. docs/using/groups.md says what they do not cover.
struct HostBudget {
  /// The maximum number of groups. Each group gets this fraction of `cache_bytes`, so do not set it far too high.
  std::size_t groups_max = 1024;
  /// The maximum size in bytes of the cached log entries, the sessions and the stored replies of all groups together.
  /// If it runs short, a group keeps fewer sessions than NodeOptions::sessions_max, but at least 32.
  ///
  /// With 1 GiB, each of 1024 groups has room for the entries that it has in flight.
  std::size_t cache_bytes = 1u << 30;
  /// The maximum number of groups that write a snapshot at the same time. Each needs a thread.
  ///
  /// With 2, one slow snapshot does not hold up the others.
  std::size_t snapshots_max = 2;
  /// The maximum number of groups that campaign at the same time. The others wait, but still vote and follow a leader.
  /// A campaign counts for at most an eighth of an election timeout. Transfers of leadership do not count.
  ///
  /// Groups also start later while this many wait for their first leader, unless one finds none within half of its
  /// election timeout.
  ///
  /// With 1024, elections keep two cores busy, and each one ends well within its time.
  std::size_t elections_max = 1024;
  /// The maximum size in bytes of the commands and queries that have not completed, in all groups together. Further
  /// ones end with `errc::overloaded`. The groups own equal shares of one half, and borrow from the other half. An
  /// OrderedClient has limits of its own, and waits.
  ///
  /// With 512 MiB, a single busy group gets the 64 MiB of NodeOptions::inbox_bytes_max.
  std::size_t request_bytes = 512u << 20;
  /// The maximum number of snapshots that this host sends at the same time, to followers and to peers that repair their
  /// data. The others wait. A follower that its group needs in order to commit goes first.
  ///
  /// With 8, at most 128 MiB of chunks are in flight, and small snapshots keep the disk of a receiver busy.
  std::size_t transfers_max = 8;
  /// The maximum number of running groups that restore a snapshot at the same time, after a transfer or a repair. Each
  /// needs a thread, and may need memory for a second state. The others wait, and apply nothing meanwhile.
  ///
  /// With 4, a few slow restores do not hold up the others.
  std::size_t restores_max = 4;
  /// The number of loops that run the groups, their state machines and their connections. Each keeps one
  /// processor busy, and slow state machines run beside it. It may differ between hosts, and between starts.
  ///
  /// With 0, the host takes all processors that the process may use, except one for its log. It stays within a
  /// quarter of its limit of open files: 36 workers with 1024.
  std::size_t workers = 0;
};

/// Describes a host for start_host(). Set the first four fields.
struct HostSetup {
  NodeId id = {};           ///< this node, in all of its groups; not zero, and never reused for another node
  std::string folder = {};  ///< the folder of its log and snapshots; it is created if it is missing
  /// The first hosts, with addresses such as "10.0.0.1:7000". List the same ones on all of them. A host that is added
  /// later lists itself too. They are also the first voters of each group that GroupHost::create makes.
  std::vector<Peer> members = {};
  /// Makes the state machine of a group, each time that the group starts. Like `adjust` and `make_observer`, it runs in
  /// the thread that calls start_host() or GroupHost::create, or in that of the Placement. It must not create or remove
  /// groups. GroupHost::back_up_set_aside calls it too.
  std::function<std::unique_ptr<StateMachine>(GroupId)> make_state_machine = {};
  std::optional<TlsFiles> tls = {};     ///< see TcpOptions::tls
  bool cluster_exists = false;          ///< sets NodeOptions::cluster_exists in all groups; use it after a lost disk
  bool allow_insecure = false;          ///< see TcpOptions::allow_insecure
  std::string listen = {};              ///< see TcpOptions::listen; by default, the address of this node in `members`
  std::shared_ptr<Logger> logger = {};  ///< by default, default_logger()
  ClusterId cluster = {};               ///< see NodeOptions::cluster
  /// Changes the options of the group NodeOptions::group, such as its first voters. It must keep the three ids.
  std::function<void(NodeOptions&)> adjust = {};
  /// Makes the observer of a group, or returns null.
  std::function<std::shared_ptr<Observer>(GroupId)> make_observer = {};
  /// Unless `adjust` sets NodeOptions::preferred_leader, consecutive groups prefer their first voters in turn.
  bool spreads_leaders = true;
  HostBudget budget = {};  ///< the limits of all groups together
  /// How long start_host() and GroupHost::create wait for the last groups, so that a slow one does not hold them up.
  Duration start_timeout = std::chrono::seconds(10);
  std::function<void(SharedLogOptions&)> adjust_log = {};  ///< changes the options of the log
  std::function<void(TcpOptions&)> adjust_tcp = {};        ///< changes the options of the connections
  /// More folders for logs and snapshots, one on each further disk. Each has a thread that writes, and a new group goes
  /// to the folder with the fewest groups. You may add or move folders between starts.
  ///
  /// The host refuses to start without a folder that it had, unless `cluster_exists` says that its data are lost.
  std::vector<std::string> more_folders = {};
  /// Names what this host may fail together with, such as a rack. The Placement puts the replicas of a group into
  /// different zones if it can. At most 256 bytes.
  std::string zone = {};
  /// Deletes what the state machine of a group keeps on disk, durably. The Placement calls it after it has removed the
  /// replica from this host, and again after an exception or a crash. So does GroupHost::discard_set_aside. A state in
  /// memory needs none.
  std::function<void(GroupId)> delete_state = {};
  /// If a host or a single replica has failed for this much longer than it has served, the Placement gives its groups
  /// new voters on other hosts. Steady progress with the start of its groups pauses that clock, and no restart resets
  /// it. When the host has been back for as long, a rebalance begins. Choose more than a reboot takes, and the same
  /// value on all hosts.
  ///
  /// By default, only Placement::remove_host replaces a host.
  std::optional<Duration> replace_after = {};
};

/// The options of GroupHost::create.
struct CreateOptions {
  /// Says that the groups run on other hosts already. This host then never bootstraps them, but waits for leaders.
  bool groups_exist = false;
};

/// How another host follows the groups that this one leads, in numbers of groups.
struct FollowerSummary {
  std::size_t silent = 0;   ///< see Availability::silent
  std::size_t relayed = 0;  ///< see PeerProgress::relayed_by
  std::size_t behind = 0;   ///< see PeerProgress::is_behind; only voters count, because each new replica is behind

  friend bool operator==(const FollowerSummary&, const FollowerSummary&) = default;
};

/// A host of another cluster with the same ClusterId. The two refuse each other until one calls Placement::give_way.
struct Stranger {
  NodeId host;            ///< its id in its own cluster
  Incarnation placement;  ///< its HostSummary::placement

  friend bool operator==(const Stranger&, const Stranger&) = default;
};

/// The state of all groups of a host, as GroupHost::summary returns it.
struct HostSummary {
  std::size_t groups = 0;                   ///< the number of groups
  std::map<NodeState, std::size_t> states;  ///< the number of groups in each state that occurs
  std::map<Role, std::size_t> roles;        ///< the number of running groups in which this node has each role
  std::map<NodeId, std::size_t> leaders;    ///< the number of groups that each node leads, as far as this one knows
  std::size_t without_leader = 0;           ///< groups that know no leader, including those that do not run
  std::size_t asleep = 0;                   ///< groups that sleep; see NodeOptions::sleep_interval
  std::size_t unhealthy = 0;                ///< groups that GroupHost::unhealthy lists
  Metrics metrics;                          ///< the sums over all groups, including those that were removed
  /// See Transport::certificate_expiry.
  std::optional<std::chrono::system_clock::time_point> certificate_expiry;
  std::size_t elections_waiting = 0;  ///< groups that wait because of HostBudget::elections_max
  std::size_t transfers_waiting = 0;  ///< snapshots that wait because of HostBudget::transfers_max
  std::size_t restores_waiting = 0;   ///< groups that wait because of HostBudget::restores_max
  /// The address of each host that any of these groups or the Placement has now. It may differ from HostSetup::members.
  std::map<NodeId, std::string> hosts = {};
  /// The folders whose logs have not completed a write for half of NodeOptions::disk_stall_max.
  std::vector<std::string> stalled_logs = {};
  /// True if the host has started empty in a cluster that exists and has yet to get its groups, or has been removed.
  bool lacks_groups = false;
  /// The value of each option that is the same in all groups; see GroupHost::set_options.
  LiveOptions options = {};
  std::size_t set_aside = 0;          ///< the number of replicas that GroupHost::set_aside lists
  std::uint64_t set_aside_bytes = 0;  ///< their size
  /// Sentences about `stranger`, which say what to do. Mostly empty.
  std::string rival = {};
  /// True while this host keeps routed requests from its own replicas, because they may not be those of the cluster.
  bool is_contradicted = false;
  /// What is wrong with the host and its groups. Groups with the same kind of problem on the same member share one.
  std::vector<Problem> problems = {};
  /// The number of groups with each impairment that occurs.
  std::map<Impairment, std::size_t> impairments = {};
  std::map<NodeId, FollowerSummary> followers = {};  ///< of the groups that this host leads
  std::optional<Versions> versions = {};             ///< the lowest ones of its groups; nullopt if none has a log
  /// The Status::own_versions of its groups.
  MemberVersions own_versions = {{kNewestClusterVersion}, kNewestClusterVersion};
  std::size_t divergences = 0;         ///< the elements of Status::divergences of all groups
  std::uint64_t entries_to_apply = 0;  ///< committed entries that are not applied yet
  /// The space of the folder with the least room for its reserve, but the `data_bytes` of all folders; nullopt if no
  /// group has measured any.
  std::optional<DiskSpace> space = {};
  std::vector<NodeId> placement_voters = {};  ///< of the placement group, ascending; empty if this host has none
  /// The leader of the placement group. While no host knows one, the calls of Placement wait.
  std::optional<NodeId> placement_leader = {};
  bool is_stuck = false;       ///< true if a worker is stuck; see Status::is_stuck
  Incarnation placement = {};  ///< identifies the cluster of this host; zero until its Placement is first used
  std::optional<Stranger> stranger = {};  ///< the one with the lowest id, or the one that has stopped this host
  std::chrono::seconds clock_error = {};  ///< the Status::clock_error of its groups that is furthest from zero
  /// The Status::option_differences of the groups that this host leads, once for each follower and option.
  std::vector<OptionDifference> option_differences = {};
  /// The number of groups that have each host in Status::awaited_voters. The placement group counts too.
  std::map<NodeId, std::size_t> awaited_voters = {};
  std::string address_mismatch = {};  ///< the Status::address_mismatch of any group, or of the placement group
  /// Why the host cannot make its replicas agree with the Placement, such as a callback that throws. Mostly empty.
  std::string placement_problem = {};
  bool is_held_up = false;  ///< true if the cause is a callback of HostSetup, or a disk, that does not return
};

/// A replica that has had to stop, but may have acknowledged writes that no other one has. The host keeps it until you
/// discard it, or until it is redundant and the volume is more than half full. See GroupHost::set_aside.
struct SetAsideReplica {
  std::string id;           ///< names it on this host, such as "46-9f3a01c2"; letters, digits and hyphens
  GroupId group;            ///< zero for the placement group, and for a whole log that could not be opened
  std::string reason;       ///< why it was set aside, such as "a restore has replaced it"
  std::uint64_t bytes = 0;  ///< the size of its files, without a durable state
  LogId log_last;           ///< the last entry that a backup of it has; zero if none can be made
  /// True if its durable state keeps the host from taking a new replica of the group.
  bool is_in_the_way = false;
  /// True if this host can prove that the cluster has each write that the replica has acknowledged.
  bool is_redundant = false;

  friend bool operator==(const SetAsideReplica&, const SetAsideReplica&) = default;
};

/// A group that may need an operator.
struct UnhealthyGroup {
  GroupId group;        ///< the group
  std::string problem;  ///< its most serious problem, such as "it knows no leader"

  friend bool operator==(const UnhealthyGroup&, const UnhealthyGroup&) = default;
};

class GroupHost;

/// Opens the log in HostSetup::folder, begins to listen, and starts the groups that the log has.
///
/// Returns `errc::identity_mismatch` if a folder belongs to another host. A group that fails while it starts, or waits
/// for space, does not hold the host up; GroupHost::unhealthy lists it. The host logs a sentence about an error, which
/// `reason` receives too, and which Result::value throws.
[[nodiscard]] LIBRAFT_EXPORT Result<std::unique_ptr<GroupHost>> start_host(HostSetup setup,
                                                                           std::string* reason = nullptr);

/// Runs one member of each of many Raft groups, and serves the groups of all hosts.
///
/// ```cpp
/// const auto make_bank = [](libraft::GroupId) { return std::make_unique<Bank>(); };
/// auto host = libraft::start_host({id, folder, members, make_bank}).value();
/// if (auto error = host->placement().create_groups({{1}, {2}, {3}})) return error;
/// auto done = host->submit({2}, "transfer alice bob 5");
/// ```
///
/// The Placement chooses the hosts of each group. The advanced way is to call create() and remove() on each host.
/// Either way, each member is an ordinary RaftNode.
///
/// **Thread safety.** Any thread may call any function. Those that return an error block, except the asynchronous ones.
/// In an observer or a handler without an executor, they return `errc::would_deadlock`. Destroy the host after all
/// other calls have returned.
///
/// **Ownership.** A node that you hold stays valid after its group is removed and after the host is destroyed. Its
/// requests then end with `errc::stopped`. It keeps its state machine, the lock of the folder and the port.
///
/// The guide is docs/using/placement.md.
class LIBRAFT_EXPORT GroupHost {
 public:
  /// Stops all groups immediately, as the destructor of RaftNode does. Call stop() first to stop them gracefully.
  ///
  /// In an observer, a handler without an executor or a state machine, it returns at once, and another thread stops the
  /// groups.
  ~GroupHost();
  GroupHost(const GroupHost&) = delete;
  GroupHost& operator=(const GroupHost&) = delete;

  /// Has `group` execute `command` exactly once. It works on every host, with or without a replica.
  ///
  /// The host finds a replica that serves, and retries over elections, moves and broken links until the timeout. The
  /// results and the handler are those of RaftNode::async_submit(), except that a replica on this host may apply the
  /// command later. Returns `errc::unknown_group` if all hosts say that there is no such group.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_submit(GroupId group, TextOrBytes command, SubmitOptions options, Token&& token = {}) const {
    auto begin = [command = std::move(command).to_bytes(), options = std::move(options), this,
                  group](Completion done) mutable {
      begin_submit(group, std::move(command), std::move(options), std::move(done));
    };
    return initiate(group, std::move(begin), std::forward<Token>(token));
  }
  /// Submits `command`, with default options.
  template <detail::TokenInPlaceOf<SubmitOptions> Token = detail::DefaultToken>
  auto async_submit(GroupId group, TextOrBytes command, Token&& token = {}) const {
    return async_submit(group, std::move(command), SubmitOptions(), std::forward<Token>(token));
  }
  /// Submits `command` and waits for the result. See async_submit().
  [[nodiscard]] Result<Applied> submit(GroupId group, TextOrBytes command, SubmitOptions options = {}) const;

  /// Returns a new client of `group` whose commands run in the order of its calls. It works on every host, as
  /// async_submit() does. Each of its calls ends within `timeout`.
  [[nodiscard]] OrderedClient ordered_client(GroupId group, Duration timeout = SubmitOptions().timeout) const;

  /// Passes `request` to StateMachine::query() of a replica of `group`, on any host, as async_submit() does. The read
  /// is linearizable unless `options` says otherwise.
  ///
  /// An error of the state machine on another host arrives as `errc::bad_query`, unless it is one of libraft or of the
  /// system.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_query(GroupId group, TextOrBytes request, ReadOptions options, Token&& token = {}) const {
    auto begin = [request = std::move(request).to_string(), options, this, group](Completion done) mutable {
      begin_query(group, std::move(request), options, std::move(done));
    };
    return initiate(group, std::move(begin), std::forward<Token>(token));
  }
  /// Queries `group`, with default options.
  template <detail::TokenInPlaceOf<ReadOptions> Token = detail::DefaultToken>
  auto async_query(GroupId group, TextOrBytes request, Token&& token = {}) const {
    return async_query(group, std::move(request), ReadOptions(), std::forward<Token>(token));
  }
  /// Queries `group` and waits for the answer. See async_query().
  [[nodiscard]] Result<Applied> query(GroupId group, TextOrBytes request, ReadOptions options = {}) const;

  /// Reads the feed of `group` from any replica on any host, as RaftNode::async_read_commands() does from one. A reader
  /// that continues at CommandBatch::next misses and repeats nothing while the group moves or hosts fail.
  ///
  /// Returns `errc::compacted` if no replica that answers has the entry `from`, and `errc::not_caught_up` if none is up
  /// to date. The host tries for 16 s after FeedOptions::wait.
  ///
  /// Handler: `void(std::error_code, CommandBatch)`
  template <class Token = detail::DefaultToken>
  auto async_read_commands(GroupId group, LogIndex from, FeedOptions options, Token&& token = {}) const {
    auto begin = [from, options, this, group](FeedCompletion done) {
      begin_read_commands(group, from, options, std::move(done));
    };
    return initiate<CommandBatch>(group, std::move(begin), std::forward<Token>(token));
  }
  /// Reads the feed of `group`, with default options.
  template <detail::TokenInPlaceOf<FeedOptions> Token = detail::DefaultToken>
  auto async_read_commands(GroupId group, LogIndex from, Token&& token = {}) const {
    return async_read_commands(group, from, FeedOptions(), std::forward<Token>(token));
  }
  /// Reads the feed of `group` and waits for the batch. See async_read_commands().
  [[nodiscard]] Result<CommandBatch> read_commands(GroupId group, LogIndex from, FeedOptions options = {}) const;
  /// Keeps the entries of `group` from `from` on, as RaftNode::hold_log does, but on all replicas and across moves.
  ///
  /// It returns at once, and the Placement records the position within a few seconds. Without a placement, only the
  /// replica on this host gets it. The highest LogIndex ends the hold.
  ///
  /// Any other index returns `errc::invalid_options` unless HostSetup::adjust, which this function calls, sets
  /// CoreOptions::held_bytes_max. It returns `errc::unknown_group` on a host with neither a placement nor a replica.
  /// `reason`, if given, receives a sentence about the error.
  std::error_code hold_log(GroupId group, LogIndex from, std::string* reason = nullptr);

  /// Returns the placement of the cluster. It lives as long as this host.
  [[nodiscard]] Placement& placement() const;

  /// Creates groups durably on this host, and waits until they run. It skips those that run already, and restarts those
  /// that have failed or stopped. It does not wait for their leaders. Many groups in one call are faster than many
  /// calls. This is the advanced way; most services call Placement::create_groups.
  ///
  /// An id is not zero, and is never reused for another group. If this host has removed the group before, it waits for
  /// the leader of the old group, as after a lost disk.
  ///
  /// Returns `errc::overloaded` and does nothing if HostBudget::groups_max would be exceeded. If a group does not
  /// start, the others still do, and it returns the first error. After `errc::timeout`, a group is still starting.
  /// A group that has found the disk full returns `errc::no_space`, and starts by itself when there is room. `reason`,
  /// if given, receives a sentence about the error.
  [[nodiscard]] std::error_code create(std::vector<GroupId> groups, CreateOptions options = {},
                                       std::string* reason = nullptr);

  /// Stops groups gracefully, and deletes their logs and snapshots on this host, durably. It skips unknown groups.
  /// This is the advanced way; most services call Placement::delete_groups.
  ///
  /// After an error, such as `errc::timeout` for a state machine that does not return, call it again. `reason`, if
  /// given, receives a sentence about the error.
  [[nodiscard]] std::error_code remove(std::vector<GroupId> groups, std::string* reason = nullptr);

  /// Returns the replicas that this host has set aside, ascending by group. The guide is docs/using/recovery.md.
  [[nodiscard]] std::vector<SetAsideReplica> set_aside() const;
  /// Returns a backup with all entries of a replica that is set aside, for Placement::restore or restore_backup().
  ///
  /// It applies the entries to a state machine from HostSetup::make_state_machine, which may take long. A replica of
  /// the same group may run meanwhile. Returns `errc::invalid_argument` for an unknown id, and if no backup of it can
  /// be made. `reason`, if given, receives a sentence about an error.
  [[nodiscard]] Result<Backup> back_up_set_aside(std::string_view id, std::string* reason = nullptr);
  /// Deletes a replica that is set aside, with its durable state. **Writes that only it has are lost.**
  ///
  /// Returns `errc::invalid_argument` for an unknown id, and for a replica that may be the last copy of its group. The
  /// group must show a quorum, or must have been deleted. `reason`, if given, receives a sentence about an error.
  [[nodiscard]] std::error_code discard_set_aside(std::string_view id, std::string* reason = nullptr);
  /// Does the same without that check. **That may destroy the last copy of a group.**
  [[nodiscard]] std::error_code force_discard_set_aside(std::string_view id, std::string* reason = nullptr);

  /// Changes options of all groups on this host until it stops, as RaftNode::set_options does. The change also applies
  /// to groups that start later, after HostSetup::adjust.
  ///
  /// Returns `errc::invalid_options` and changes nothing if the result would be invalid for any group. `reason`, if
  /// given, receives a sentence about the error.
  [[nodiscard]] std::error_code set_options(const LiveOptions& change, std::string* reason = nullptr);

  /// Calls RaftNode::accept_loss for all groups on this host, and for the placement group. **That can lose writes.**
  void accept_loss();

  /// Refuses new requests, and lets those of this host complete within StopOptions::drain_timeout. Then stops all
  /// groups at the same time, as RaftNode::stop does, and releases them. Their data stay.
  ///
  /// Returns `errc::timeout` if a group is still busy. Later calls of create() and remove() return `errc::stopped`.
  [[nodiscard]] std::error_code stop(StopOptions options = {});

  /// Returns the node of a group, or null if this host has no such group. This is the advanced way to call a group;
  /// submit() and query() work on every host.
  [[nodiscard]] std::shared_ptr<RaftNode> group(GroupId id) const;
  /// Returns the ids of all groups, in ascending order.
  [[nodiscard]] std::vector<GroupId> groups() const;

  /// Returns the state of all groups in numbers. It looks at each group, but wakes none.
  [[nodiscard]] HostSummary summary() const;
  /// Returns the groups that have a problem, in ascending order. It looks at each group, but wakes none.
  [[nodiscard]] std::vector<UnhealthyGroup> unhealthy() const;

  /// Returns HostSetup::id.
  [[nodiscard]] NodeId id() const;
  /// Returns HostSetup::members.
  [[nodiscard]] const std::vector<Peer>& members() const;
  /// Returns HostSetup::logger, or its default.
  [[nodiscard]] std::shared_ptr<Logger> logger() const;

 private:
  friend Result<std::unique_ptr<GroupHost>> start_host(HostSetup setup, std::string* reason);

  using Completion = detail::Completion<std::error_code, Applied>;
  using FeedCompletion = detail::Completion<std::error_code, CommandBatch>;

  class Impl;
  explicit GroupHost(std::unique_ptr<Impl> impl);

  template <class Value = Applied, class Begin, class Token>
  auto initiate(GroupId group, Begin begin, Token&& token) const {
    return detail::initiate<Value>([this, group] { return &handler_queue(group); }, std::move(begin),
                                   std::forward<Token>(token));
  }

  void begin_submit(GroupId group, Bytes command, SubmitOptions options, Completion done) const;
  void begin_query(GroupId group, std::string request, ReadOptions options, Completion done) const;
  void begin_read_commands(GroupId group, LogIndex from, FeedOptions options, FeedCompletion done) const;
  [[nodiscard]] detail::HandlerQueue& handler_queue(GroupId group) const;

  std::unique_ptr<Impl> impl_;
};

/// @}

}  // namespace libraft
