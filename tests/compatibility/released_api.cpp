// The variants, enums, interfaces and structs of release 0.1.0, as programs rely on them. If this file does not
// compile, fix the public header, not this file.
#include <libraft/admin/admin_pages.hpp>
#include <libraft/codec.hpp>
#include <libraft/components.hpp>
#include <libraft/configuration.hpp>
#include <libraft/core.hpp>
#include <libraft/entry.hpp>
#include <libraft/file_system.hpp>
#include <libraft/logger.hpp>
#include <libraft/message.hpp>
#include <libraft/observer.hpp>
#include <libraft/options.hpp>
#include <libraft/raft_node.hpp>
#include <libraft/readable/http_server.hpp>
#include <libraft/readable/json.hpp>
#include <libraft/readable/node_names.hpp>
#include <libraft/readable/url.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>
#include <libraft/storage/json_storage.hpp>
#include <libraft/storage/recover_cluster.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/conformance.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/linearizability.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>
#include <libraft/testkit/storage_conformance.hpp>
#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport.hpp>
#include <libraft/transport/http_transport.hpp>
#include <libraft/transport/local_transport.hpp>
#include <libraft/transport/tcp_transport.hpp>
#include <libraft/types.hpp>
#include <type_traits>
#include <variant>

#include "base/runtime.hpp"
#include "released_checks.hpp"

namespace libraft::released {

// Programs visit these variants exhaustively.

static_assert(std::is_same_v<NodeEvent, std::variant<StateChanged, RoleChanged, LeaderChanged, MembersChanged,
                                                     LogTruncated, SnapshotTaken, SnapshotInstalled>>,
              "a public variant never changes");
static_assert(
    std::is_same_v<MessageBody, std::variant<PreVote, PreVoteReply, RequestVote, RequestVoteReply, AppendEntries,
                                             AppendEntriesReply, InstallSnapshot, InstallSnapshotReply, TimeoutNow,
                                             TimeoutNowReply, ReadIndex, ReadIndexReply>>,
    "a public variant never changes");
static_assert(std::is_same_v<Event, std::variant<TimeAdvanced, MessageReceived, Persisted, LogRead, EntriesApplied,
                                                 Propose, ChangeRequested, ReadIndexRequested, TransferRequested,
                                                 SnapshotRequested, SnapshotSaved, SnapshotChunkStored,
                                                 SnapshotSendFailed, PeerChanged, StepDownRequested>>,
              "a public variant never changes");

// Programs switch over these enums without a default.

RELEASED_ENUMERATORS(PeerRefused::Reason, second_disk, another_cluster);
RELEASED_ENUMERATORS(EntryKind, noop, command, configuration);
RELEASED_ENUMERATORS(OpenMode, read, write, create, create_or_truncate);
RELEASED_ENUMERATORS(LogLevel, debug, info, warning, error);
RELEASED_ENUMERATORS(Consistency, linearizable, local);
RELEASED_ENUMERATORS(Lane, storage, reads, apply, background);
RELEASED_ENUMERATORS(Role, follower, pre_candidate, candidate, leader);
RELEASED_ENUMERATORS(NodeState, created, starting, running, stopping, stopped, failed);
RELEASED_ENUMERATORS(ProgressState, probe, replicate, snapshot);
RELEASED_ENUMERATORS(WalRecord::Kind, noop, command, configuration, segment, hard_state, truncation, start);
RELEASED_ENUMERATORS(PeerEvent, unreachable, reachable, dropped, saturated, writable);
RELEASED_ENUMERATORS(AdminChanges, everyone, local_only, nobody);
RELEASED_ENUMERATORS(testkit::HistoryOperation::Kind, put, get, erase);
RELEASED_ENUMERATORS(testkit::HistoryOperation::Outcome, ok, failed, unknown);
RELEASED_ENUMERATORS(testkit::Linearizability, linearizable, violated, undecided);

// Programs implement these interfaces.

struct UserFile : File {
  std::error_code write_at(std::uint64_t offset, std::string_view bytes) override;
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override;
  Result<std::uint64_t> size() override;
  std::error_code truncate(std::uint64_t size) override;
  std::error_code sync() override;
};
RELEASED_IMPLEMENTATION(UserFile);

struct UserFileLock : FileLock {};
RELEASED_IMPLEMENTATION(UserFileLock);

struct UserFileSystem : FileSystem {
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<bool> exists(const std::string& path) override;
  std::error_code rename(const std::string& from, const std::string& to) override;
  std::error_code remove(const std::string& path) override;
  std::error_code create_directories(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& path) override;
  std::error_code sync_directory(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override;
};
RELEASED_IMPLEMENTATION(UserFileSystem);

struct UserLogger : Logger {
  bool is_enabled(LogLevel level) const noexcept override;
  void log(LogLevel level, std::string_view line) noexcept override;
};
RELEASED_IMPLEMENTATION(UserLogger);

struct UserObserver : Observer {
  void on_event(const NodeEvent& event) noexcept override;
};
RELEASED_IMPLEMENTATION(UserObserver);

struct UserJob : Job {
  virtual ~UserJob() = default;
  void run() noexcept override;
  void done() noexcept override;
};
RELEASED_IMPLEMENTATION(UserJob);

struct UserRuntime : Runtime {
  TimePoint now() const noexcept override;
  void post(Job& job) override;
  void submit(Lane lane, Job& job) override;
  void arm(TimePoint deadline, Job& job) override;
};
RELEASED_IMPLEMENTATION(UserRuntime);

struct UserSnapshotSink : SnapshotSink {
  virtual ~UserSnapshotSink() = default;
  std::error_code write(std::string_view bytes) override;
};
RELEASED_IMPLEMENTATION(UserSnapshotSink);

struct UserSnapshotTask : SnapshotTask {
  std::error_code save(SnapshotSink& sink, const StopFlag& stop) override;
};
RELEASED_IMPLEMENTATION(UserSnapshotTask);

struct UserStateMachine : StateMachine {
  void apply(ApplyBatch& batch) override;
  std::unique_ptr<SnapshotTask> begin_snapshot() override;
  std::error_code restore(SnapshotReader& snapshot) override;
  Result<Bytes> query(std::string_view request) override;
  std::optional<LogIndex> durable_index() const override;
};
RELEASED_IMPLEMENTATION(UserStateMachine);

struct UserSnapshotWriter : SnapshotWriter {
  std::uint64_t size() const override;
  std::error_code write(std::string_view bytes) override;
  std::error_code finish(const SnapshotMeta& meta) override;
  void discard() noexcept override;
};
RELEASED_IMPLEMENTATION(UserSnapshotWriter);

struct UserSnapshotReader : SnapshotReader {
  const SnapshotMeta& meta() const override;
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override;
};
RELEASED_IMPLEMENTATION(UserSnapshotReader);

struct UserStorage : Storage {
  Result<std::optional<RecoveredState>> open() override;
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  std::error_code write(const WriteBatch& batch) override;
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override;
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override;
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override;
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override;
  void close() noexcept override;
  std::string error_detail() const override;
};
RELEASED_IMPLEMENTATION(UserStorage);

struct UserMessageSink : MessageSink {
  virtual ~UserMessageSink() = default;
  void receive(std::span<Message> messages) override;
  void peer_changed(NodeId peer, PeerEvent event) override;
  void log(LogLevel, std::string_view) override;
};
RELEASED_IMPLEMENTATION(UserMessageSink);

struct UserTransport : Transport {
  TransportLimits limits() const override;
  std::error_code start(const Identity& self, MessageSink& sink) override;
  void set_peers(std::span<const Peer> peers) override;
  void send(std::span<Message> messages) override;
  void stop() noexcept override;
  std::string error_detail() const override;
};
RELEASED_IMPLEMENTATION(UserTransport);

// Programs initialize these structs by position.

RELEASED_FIELDS(CodecLimits, bytes_max, entries_max, peers_max, address_bytes_max);
RELEASED_FIELDS(Components, transport, storage, state_machine, observer, logger);
RELEASED_FIELDS(Applied, index, term, reply);
RELEASED_FIELDS(Peer, id, address, incarnation);
RELEASED_FIELDS(Membership, voters, learners);
RELEASED_FIELDS(Configuration, voters, outgoing_voters, learners, goal, founder);
RELEASED_FIELDS(ConfigurationAt, at, value);
RELEASED_FIELDS(CoreStart, recovered, applied, apply_durable_only, seed, now);
RELEASED_FIELDS(CoreStatus, role, term, vote, leader, commit, applied, durable, log_start, log_last, snapshot,
                is_removed);
RELEASED_FIELDS(PersistBatch, id, publish, hard_state, truncate_from, new_start, entries);
RELEASED_FIELDS(Outgoing, message, after);
RELEASED_FIELDS(ReadLog, id, first, last, bytes_max);
RELEASED_FIELDS(TakeSnapshot, last, configuration);
RELEASED_FIELDS(SendSnapshotChunk, to, term, meta, offset, bytes_max, after);
RELEASED_FIELDS(StoreSnapshotChunk, chunk);
RELEASED_FIELDS(RestoreSnapshot, meta);
RELEASED_FIELDS(ProposalOutcome, error, first, count);
RELEASED_FIELDS(ChangeOutcome, id, error);
RELEASED_FIELDS(ReadOutcome, id, error, index);
RELEASED_FIELDS(TransferOutcome, id, error);
RELEASED_FIELDS(EntriesLost, node, acknowledged, kept);
RELEASED_FIELDS(PeerRefused, node, incarnation, reason);
RELEASED_FIELDS(Effects, persist, messages, log_reads, restore, apply, take_snapshot, snapshot_sends, snapshot_store,
                proposal, changes, reads, transfers, entries_lost, refused);
RELEASED_FIELDS(Entry, id, kind, data);
RELEASED_FIELDS(MessageReceived, message);
RELEASED_FIELDS(Persisted, upto);
RELEASED_FIELDS(LogRead, id, error, entries);
RELEASED_FIELDS(EntriesApplied, upto);
RELEASED_FIELDS(Propose, commands, only_in_term);
RELEASED_FIELDS(ChangeRequested, id, goal, only_after, allow_silent_majority);
RELEASED_FIELDS(ReadIndexRequested, id);
RELEASED_FIELDS(TransferRequested, id, target, timeout);
RELEASED_FIELDS(SnapshotSaved, error, meta);
RELEASED_FIELDS(SnapshotChunkStored, error, last, next_offset);
RELEASED_FIELDS(SnapshotSendFailed, to, last);
RELEASED_FIELDS(PeerChanged, peer, event);
RELEASED_FIELDS(Routing, cluster, group, from, to, from_incarnation, to_incarnation, founder, exchange);
RELEASED_FIELDS(PreVote, term, last);
RELEASED_FIELDS(PreVoteReply, term, proposed, granted, removed);
RELEASED_FIELDS(RequestVote, term, last, leadership_transfer);
RELEASED_FIELDS(RequestVoteReply, term, granted, removed);
RELEASED_FIELDS(AppendEntries, term, previous, entries, commit, read_sequence);
RELEASED_FIELDS(AppendEntriesReply, term, accepted, match, rejected, hint, read_sequence);
RELEASED_FIELDS(SnapshotMeta, last, configuration, size, digest);
RELEASED_FIELDS(InstallSnapshot, term, meta, offset, data);
RELEASED_FIELDS(InstallSnapshotReply, term, last, installed, next_offset);
RELEASED_FIELDS(TimeoutNow, term);
RELEASED_FIELDS(TimeoutNowReply, term);
RELEASED_FIELDS(ReadIndex, term, number);
RELEASED_FIELDS(ReadIndexReply, term, number, confirmed, index);
RELEASED_FIELDS(Message, route, body);
RELEASED_FIELDS(RoleChanged, role, term);
RELEASED_FIELDS(LeaderChanged, leader, term);
RELEASED_FIELDS(LogTruncated, from);
RELEASED_FIELDS(SnapshotTaken, last);
RELEASED_FIELDS(SnapshotInstalled, last);
RELEASED_FIELDS(StateChanged, state);
RELEASED_FIELDS(MembersChanged, configuration);
RELEASED_FIELDS(CoreOptions, election_timeout, heartbeat_interval, pre_vote, check_quorum, append_bytes_max,
                append_entries_max, in_flight_bytes_max, in_flight_messages_max, command_bytes_max,
                uncommitted_bytes_max, entry_cache_bytes, apply_entries_max, apply_bytes_max, reads_waiting_max,
                snapshot_after_entries, snapshot_after_bytes, snapshot_growth_factor, trailing_entries,
                trailing_entries_for_followers_max, trailing_bytes_max, snapshot_chunk_bytes,
                snapshot_chunks_in_flight_max, snapshot_bytes_per_second_max);
RELEASED_FIELDS(Executors, protocol, storage, reads, apply, background);
RELEASED_FIELDS(PeerProgress, id, state, match, next, is_active, silent_for, disk, round_trip);
RELEASED_FIELDS(Failure, error, reason);
RELEASED_FIELDS(Status, identity, state, role, term, voted_for, leader, commit, applied, log_start, log_last, snapshot,
                configuration, configuration_at, moved, is_removed, progress, silent, failure);
RELEASED_FIELDS(Histogram, counts, sum);
RELEASED_FIELDS(Metrics, proposals, proposals_refused, entries_applied, elections_started, leader_changes,
                messages_sent, messages_received, messages_dropped, writes, entries_written, entries_truncated,
                snapshots_taken, snapshots_installed, snapshots_sent, requests_waiting, commit_times, write_times,
                apply_times);
RELEASED_FIELDS(HardState, term, vote);
RELEASED_FIELDS(WriteBatch, hard_state, truncate_from, new_start, entries);
RELEASED_FIELDS(RecoveredState, identity, hard_state, start, last, term_runs, log_bytes, configurations, snapshot);
RELEASED_FIELDS(JsonOptions, files, names);
RELEASED_FIELDS(RecoveredCluster, cluster, incarnation, address);
RELEASED_FIELDS(WalOptions, files, segment_bytes);
RELEASED_FIELDS(WalRecord, file, offset, bytes, kind, id, begins_write, data);
RELEASED_FIELDS(Identity, cluster, group, node, incarnation);
RELEASED_FIELDS(TransportLimits, message_bytes_max, in_flight_max);
RELEASED_FIELDS(HttpOptions, listen, server, names, connect_timeout, control_timeout, bulk_timeout);
RELEASED_FIELDS(LocalNetworkOptions, encode_messages, limits);
RELEASED_FIELDS(LocalNetwork::Link, from, to);
RELEASED_FIELDS(TlsFiles, certificate, key, ca);
RELEASED_FIELDS(TcpOptions, listen, tls, allow_insecure, certificate_name, greeting, on_greeting, silence_max,
                reconnect_pause_max, message_bytes_max, queue_bytes_max, incoming_connections_max);
RELEASED_FIELDS(LogId, index, term);
RELEASED_FIELDS(AdminOptions, names, changes, timeout, url_of, address_of);
RELEASED_FIELDS(readable::HttpRequest, method, path, query, body, is_local);
RELEASED_FIELDS(readable::HttpReply, status, body, headers, content_type);
RELEASED_FIELDS(readable::HttpServerOptions, address, port, body_bytes_max, bodies_bytes_max, head_bytes_max,
                connections_max, threads_max, idle_timeout, crowd_idle_timeout, head_timeout, body_timeout,
                write_timeout);
RELEASED_FIELDS(readable::json::Member, name, value);
RELEASED_FIELDS(readable::json::ReadLimits, depth_max, values_max);
RELEASED_FIELDS(readable::NodeCard, name, display_name, client_url);
RELEASED_FIELDS(readable::NodeUrl, scheme, host, port);
RELEASED_FIELDS(testkit::ConformanceCheck, name, passed, detail, covered);
RELEASED_FIELDS(testkit::PendingChange, kind, path);
RELEASED_FIELDS(testkit::HistoryOperation, id, client, kind, outcome, key, value, invoked, responded);
RELEASED_FIELDS(testkit::LinearizabilityOptions, search_steps_max, use_zones);
RELEASED_FIELDS(testkit::LinearizabilityReport, verdict, explanation, offending, keys, keys_searched, keys_violated,
                keys_undecided);
RELEASED_FIELDS(testkit::KeyValueChange, key, value);
RELEASED_FIELDS(testkit::KeyValueLanguage, change_of, reply_to, key_of, answer_to);
RELEASED_FIELDS(testkit::Service, machine, model, key_value, command, query, storage, memory);
RELEASED_FIELDS(testkit::SimulateOptions, first_seed, seeds, minutes, jobs, nodes, fixed_profile, faults, only_events,
                seconds, specification, violations_max, shrink, replay_command, on_run);
RELEASED_FIELDS(testkit::FailedRun, seed, invariant, sentence, replay, plan, plan_before);
RELEASED_FIELDS(testkit::SimulateReport, seeds, first_seed, simulated_hours, real_seconds, jobs, events, requests,
                crashes, twice, violations, faults, effects, marks);
RELEASED_FIELDS(testkit::RunRecord, trace, html, violation);
RELEASED_FIELDS(testkit::FaultKind, name, description);
RELEASED_FIELDS(testkit::SimulationOptions, nodes, first_voters, seed, core, loss_ppm, duplication_ppm,
                message_delay_min, message_delay_max, work_delay_max, adjust);
RELEASED_FIELDS(testkit::LinkFaults, loss_ppm, burst_ppm, burst_end_ppm, burst_loss_ppm, duplication_ppm,
                corruption_ppm, truncation_ppm, delay_min, delay_max, tail_ppm, tail_max, hint_ppm);
RELEASED_FIELDS(testkit::DiskRange, path, offset, size);
RELEASED_FIELDS(testkit::DiskStorage, make, find);
RELEASED_FIELDS(testkit::StorageMedium, make, cut_power, restore_power, set_full);
RELEASED_FIELDS(testkit::CrashStateBounds, operations_max, pending_max, drawn, second_crash_operations_max,
                failure_operations_max);
RELEASED_FIELDS(testkit::TransportConformanceSetup, members, endpoint, pump, deadline);

}  // namespace libraft::released
