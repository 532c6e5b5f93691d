// RaftNode: node::Node on a NodeRuntime, and the blocking forms of its requests.
#include "node/node.hpp"
#include "platform/compiler.hpp"
#include "platform/condition.hpp"
#include "runtime/client_gate.hpp"
#include "runtime/leadership_board.hpp"
#include "runtime/node_factory.hpp"
#include "runtime/single_runtime.hpp"

#include <libraft/raft_node.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <future>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

namespace libraft {
namespace {

/// Leaves room to add to it.
constexpr Duration kForever = std::chrono::years(100);

/// Where a thread waits. It lasts until the thread has left it and nobody calls any more, so the thread can be called
/// without the lock. Otherwise, it would wake only to wait for the lock.
struct Seat {
  std::mutex mutex;
  std::condition_variable called;
  bool is_called = false;

  void wait() {
    std::unique_lock lock(mutex);
    called.wait(lock, [this] { return is_called; });
  }
  void wake() {
    {
      const std::lock_guard lock(mutex);
      is_called = true;
    }
    called.notify_one();
  }
};

/// A thread that waits for one request. The result passes through the handler queue of the protocol lane, so status()
/// already shows it when the thread continues.
template <class T, class... Values>
class BasicWaiter final : public detail::ReadyHandler, public detail::CompletionOperation<std::error_code, Values...> {
 public:
  explicit BasicWaiter(detail::HandlerQueue& queue) : queue_(queue) {}

  [[nodiscard]] auto completion() { return detail::Completion<std::error_code, Values...>(this); }

  [[nodiscard]] Result<T> wait() {
    seat_->wait();
    return std::move(*result_);
  }

  void complete(std::error_code error, Values... values) override {
    result_.emplace(error ? Result<T>(error) : Result<T>(T(std::move(values)...)));
    queue_.push(*this);
  }
  void invoke() override {
    const std::shared_ptr<Seat> seat = seat_;  // the waiting thread then destroys this object
    seat->wake();
  }
  /// An exception has destroyed the request.
  void destroy() noexcept override {
    if (!result_) complete(errc::interrupted, Values{}...);
  }

 private:
  detail::HandlerQueue& queue_;
  const std::shared_ptr<Seat> seat_ = std::make_shared<Seat>();
  std::optional<Result<T>> result_;
};

/// The result of requests that have only an error code.
struct Nothing {};

template <class T>
using Waiter = std::conditional_t<std::is_same_v<T, Nothing>, BasicWaiter<T>, BasicWaiter<T, T>>;

[[nodiscard]] std::string objection_to(const NodeOptions& options, const Components& components) {
  if (!components.transport) return "components: there is no transport.";
  if (!components.storage) return "components: there is no storage.";
  if (!components.state_machine) return "components: there is no state machine.";
  return validate(options);
}

void set_options_of(node::Node& inside, const LiveOptions& change, std::string* reason, node::Completion<> done) {
  auto on_end = [reason, done = std::move(done)](std::error_code error, std::string objection) mutable {
    if (reason != nullptr && (!error || error == errc::invalid_options)) *reason = std::move(objection);
    done(error);
  };
  inside.set_options(change, detail::make_completion<std::error_code, std::string>(std::move(on_end)));
}

/// Never returns zero, which stands for no number.
[[nodiscard]] std::uint64_t random_number(std::random_device& source) {
  const std::uint64_t high = source();
  const std::uint64_t number = high << 32 | source();
  return number != 0 ? number : 1;
}

[[nodiscard]] node::Randomness draw(std::random_device& source) {
  return {.seed = random_number(source), .incarnation = {random_number(source)}};
}

[[nodiscard]] node::Randomness draw() {
  if (platform::kHasThreadLocalDestructors) {
    thread_local std::random_device source;  // making one takes 60 µs on a virtual machine
    return draw(source);
  }
  std::random_device source;
  return draw(source);
}

}  // namespace

class RaftNode::Impl {
 public:
  Impl(NodeOptions options, Components components, std::unique_ptr<runtime::NodeRuntime> given, node::Setup setup)
      : logger(components.logger),
        runtime(std::move(given)),
        node(std::move(options), std::move(components), *runtime, completed(std::move(setup))) {
    runtime->gate = clients;
    leadership->attach({[this](std::string reason) {
                          node.abort({errc::state_machine_failed, std::move(reason)});
                        },
                        [this] { return runtime->is_needed_here(); }, logger});
    runtime->attach(node, logger);
  }

  [[nodiscard]] node::Setup completed(node::Setup setup) {
    setup.randomness = draw();
    setup.limits = {.commit_store_delay = std::chrono::seconds(1)};
    setup.pause = [this](Duration time) { runtime->pause(time); };
    setup.on_leadership = [board = leadership](Term term) { board->show(term); };
    return setup;
  }

  /// Stops the node, and waits for that. Takes `impl` away if another thread has to go on waiting.
  static void end(std::unique_ptr<Impl>& impl) {
    // A lane that runs ends the stop after close_timeout by itself.
    constexpr std::chrono::seconds kLanePatience{5};
    impl->runtime->detach();
    impl->leadership->attach({});
    if (end_within(impl, std::min(impl->node.options().close_timeout, kForever) + kLanePatience)) return;
    if (impl->logger && impl->logger->is_enabled(LogLevel::error)) {
      impl->logger->log(LogLevel::error,
                        "the node cannot end, because its threads do not run: an executor has stopped, or an observer "
                        "or a handler blocks. Its storage stays open. Stop the node before its io_context");
    }
    impl->clients->close();
    impl->clients->deliver();
    std::thread([left = std::move(impl)]() mutable { static_cast<void>(end_within(left, kForever)); }).detach();
  }

  /// Returns false if the protocol lane has not done its part within `limit`.
  [[nodiscard]] static bool end_within(std::unique_ptr<Impl>& impl, Duration limit) {
    std::error_code error;
    if (impl->node.state() != NodeState::stopped) {
      std::future<std::error_code> stopped = impl->stop_at_once();
      if (!platform::is_ready_within(stopped, limit)) return false;
      error = stopped.get();
    }
    impl->leadership->wait_for_orphans(limit);
    impl->clients->close();
    if (!impl->settle(limit)) return false;
    if (!error && !impl->runtime->come_to_rest(limit)) return false;
    error ? impl->runtime->abandon() : impl->runtime->shut_down();
    impl->clients->deliver();
    if (!error) return true;
    impl->node.abandon();
    std::thread([left = std::move(impl)] {
      left->runtime->wait_for_lanes();
      left->node.close_abandoned();
    }).detach();
    return true;
  }

  [[nodiscard]] bool settle(Duration limit) {
    const threads::ThreadPool::Blocking blocking;
    return clients->settle([&] { return runtime->wait_for_protocol(limit); });
  }

  [[nodiscard]] std::future<std::error_code> stop_at_once() {
    StopOptions at_once;
    at_once.transfer_timeout = Duration::zero();
    at_once.drain_timeout = Duration::zero();
    std::promise<std::error_code> promise;
    std::future<std::error_code> stopped = promise.get_future();
    node.stop(at_once,
              detail::make_completion<std::error_code>(
                  [promise = std::move(promise)](std::error_code error) mutable { promise.set_value(error); }));
    return stopped;
  }

  /// Starts a request and waits for it. Refuses on a thread that the node needs for the answer.
  template <class T = Nothing, class Begin, class... Arguments>
  [[nodiscard]] Result<T> call(Begin begin, Arguments&&... arguments) {
    if (clients->is_inherited()) return errc::stopped;
    if (runtime->is_needed_here()) return errc::would_deadlock;
    Waiter<T> waiter(*runtime);
    std::invoke(begin, node, std::forward<Arguments>(arguments)..., waiter.completion());
    return waiter.wait();
  }

  const std::shared_ptr<Logger> logger;
  std::atomic<bool> has_refused_hold = false;
  const std::unique_ptr<runtime::NodeRuntime> runtime;  // before the node, which uses it to the end
  const std::shared_ptr<runtime::LeadershipBoard> leadership = std::make_shared<runtime::LeadershipBoard>();
  node::Node node;
  const std::shared_ptr<detail::ClientGate> clients = std::make_shared<detail::ClientGate>(logger);
};

Result<std::unique_ptr<RaftNode>> RaftNode::create(NodeOptions options, Components components, Executors executors,
                                                   std::string* reason) {
  const auto make_runtime = [&executors, logger = components.logger] {
    return std::make_unique<runtime::SingleRuntime>(executors, logger);
  };
  auto node = detail::NodeFactory::create(std::move(options), std::move(components), make_runtime, {});
  if (reason != nullptr) *reason = node ? std::string() : node.error().reason;
  return node;
}

Expected<std::unique_ptr<RaftNode>> detail::NodeFactory::create(NodeOptions options, Components components,
                                                                const MakeRuntime& make_runtime, node::Setup setup) {
  if (std::string objection = objection_to(options, components); !objection.empty()) {
    return failed(errc::invalid_options, std::move(objection));
  }
  try {
    auto impl =
        std::make_unique<RaftNode::Impl>(std::move(options), std::move(components), make_runtime(), std::move(setup));
    return std::unique_ptr<RaftNode>(new RaftNode(std::move(impl)));
  } catch (const std::system_error& thrown) {  // no thread, or no source of randomness
    return failed(thrown.code(), thrown.what());
  }
}

node::Node& detail::NodeFactory::node_of(RaftNode& node) {
  return node.impl_->node;
}

RaftNode::RaftNode(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

RaftNode::~RaftNode() {
  if (impl_->clients->is_inherited()) {
    static_cast<void>(impl_.release());
  } else if (impl_->runtime->is_needed_here()) {
    std::thread([impl = std::move(impl_)]() mutable { Impl::end(impl); }).detach();
  } else {
    Impl::end(impl_);  // the handlers that run meanwhile may still use this object
  }
}

std::error_code RaftNode::start() {
  return impl_->call(&node::Node::start).error();
}

std::error_code RaftNode::stop(StopOptions options) {
  return impl_->call(&node::Node::stop, options).error();
}

Result<Applied> RaftNode::submit(TextOrBytes command, SubmitOptions options) {
  return impl_->call<Applied>(&node::Node::submit, std::move(command).to_bytes(), std::move(options));
}

OrderedClient RaftNode::ordered_client(Duration timeout) {
  return impl_->clients->client(impl_->node.ordered_client(timeout), handler_queue());
}

Result<Applied> RaftNode::forget_expired_clients(Duration timeout) {
  return impl_->call<Applied>(&node::Node::forget_expired_clients, timeout);
}

Result<Applied> RaftNode::propose(TextOrBytes command, ProposeOptions options) {
  return impl_->call<Applied>(&node::Node::propose, std::move(command).to_bytes(), options);
}

Result<LogIndex> RaftNode::read_index(ReadOptions options) {
  return impl_->call<LogIndex>(&node::Node::read_index, options);
}

Result<Applied> RaftNode::query(TextOrBytes request, ReadOptions options) {
  return impl_->call<Applied>(&node::Node::query, std::move(request).to_string(), options);
}

Result<CommandBatch> RaftNode::read_commands(LogIndex from, FeedOptions options) {
  return impl_->call<CommandBatch>(&node::Node::read_commands, from, options);
}

std::error_code RaftNode::hold_log(LogIndex from, std::string* reason) {
  constexpr std::string_view kRefusal = "this node can hold no entries. Set CoreOptions::held_bytes_max";
  const bool can_hold = impl_->node.can_hold_log();
  if (reason != nullptr) *reason = can_hold ? std::string_view() : kRefusal;
  if (can_hold) {
    impl_->node.hold_log(from);
    return {};
  }
  // The caller may ignore the result.
  if (impl_->logger && impl_->logger->is_enabled(LogLevel::error) && !impl_->has_refused_hold.exchange(true))
    impl_->logger->log(LogLevel::error, kRefusal);
  return errc::invalid_options;
}

void RaftNode::accept_loss() {
  impl_->node.accept_loss();
}

Result<LogIndex> RaftNode::wait_applied(LogIndex index, Duration timeout) {
  return impl_->call<LogIndex>(&node::Node::wait_applied, index, timeout);
}

Result<NodeId> RaftNode::wait_leader(Duration timeout) {
  return impl_->call<NodeId>(&node::Node::wait_leader, timeout);
}

LeaderJob RaftNode::while_leading(std::function<void(const Leadership&)> work) {
  return {impl_->leadership, std::move(work)};
}

std::error_code RaftNode::transfer_leadership(std::optional<NodeId> target, Duration timeout) {
  return impl_->call(&node::Node::transfer_leadership, target, timeout).error();
}

std::error_code RaftNode::change_membership(Membership goal, ChangeOptions options) {
  return impl_->call(&node::Node::change_membership, std::move(goal), options).error();
}

std::error_code RaftNode::cancel_membership_change(ChangeOptions options) {
  return impl_->call(&node::Node::cancel_membership_change, options).error();
}

std::error_code RaftNode::update_member(MemberUpdate update, Duration timeout) {
  return impl_->call(&node::Node::update_member, std::move(update), timeout).error();
}

std::error_code RaftNode::set_options(const LiveOptions& change, std::string* reason) {
  return impl_->call(set_options_of, change, reason).error();
}

Result<LogId> RaftNode::snapshot(Duration timeout) {
  return impl_->call<LogId>(&node::Node::snapshot, timeout);
}

Result<Backup> RaftNode::backup(BackupOptions options) {
  return impl_->call<Backup>(&node::Node::backup, options);
}

Result<Verification> RaftNode::verify(Duration timeout) {
  return impl_->call<Verification>(&node::Node::verify, timeout);
}

Status RaftNode::status() const {
  Status status = impl_->node.status();
  status.is_stuck = impl_->runtime->is_stuck();
  return status;
}

Metrics RaftNode::metrics() const {
  return impl_->node.metrics();
}

std::shared_ptr<Logger> RaftNode::logger() const {
  return impl_->logger;
}

std::optional<NodeId> RaftNode::leader() const {
  return impl_->node.leader();
}

RaftNode::executor_type RaftNode::get_executor() const {
  return impl_->runtime->executor_for_user();
}

void RaftNode::begin_start(Completion<> done) {
  impl_->node.start(std::move(done));
}

void RaftNode::begin_stop(StopOptions options, Completion<> done) {
  impl_->node.stop(options, std::move(done));
}

void RaftNode::begin_submit(Bytes command, SubmitOptions options, Completion<Applied> done) {
  impl_->node.submit(std::move(command), std::move(options), std::move(done));
}

void RaftNode::begin_forget_expired_clients(Duration timeout, Completion<Applied> done) {
  impl_->node.forget_expired_clients(timeout, std::move(done));
}

void RaftNode::begin_propose(Bytes command, ProposeOptions options, Completion<Applied> done) {
  impl_->node.propose(std::move(command), options, std::move(done));
}

void RaftNode::begin_read_index(ReadOptions options, Completion<LogIndex> done) {
  impl_->node.read_index(options, std::move(done));
}

void RaftNode::begin_query(std::string request, ReadOptions options, Completion<Applied> done) {
  impl_->node.query(std::move(request), options, std::move(done));
}

void RaftNode::begin_read_commands(LogIndex from, FeedOptions options, Completion<CommandBatch> done) {
  impl_->node.read_commands(from, options, std::move(done));
}

void RaftNode::begin_wait_applied(LogIndex index, Duration timeout, Completion<LogIndex> done) {
  impl_->node.wait_applied(index, timeout, std::move(done));
}

void RaftNode::begin_wait_leader(Duration timeout, Completion<NodeId> done) {
  impl_->node.wait_leader(timeout, std::move(done));
}

void RaftNode::begin_transfer_leadership(std::optional<NodeId> target, Duration timeout, Completion<> done) {
  impl_->node.transfer_leadership(target, timeout, std::move(done));
}

void RaftNode::begin_change_membership(Membership goal, ChangeOptions options, Completion<> done) {
  impl_->node.change_membership(std::move(goal), options, std::move(done));
}

void RaftNode::begin_cancel_membership_change(ChangeOptions options, Completion<> done) {
  impl_->node.cancel_membership_change(options, std::move(done));
}

void RaftNode::begin_update_member(MemberUpdate update, Duration timeout, Completion<> done) {
  impl_->node.update_member(std::move(update), timeout, std::move(done));
}

void RaftNode::begin_set_options(const LiveOptions& change, std::string* reason, Completion<> done) {
  set_options_of(impl_->node, change, reason, std::move(done));
}

void RaftNode::begin_snapshot(Duration timeout, Completion<LogId> done) {
  impl_->node.snapshot(timeout, std::move(done));
}

void RaftNode::begin_backup(BackupOptions options, Completion<Backup> done) {
  impl_->node.backup(options, std::move(done));
}

void RaftNode::begin_verify(Duration timeout, Completion<Verification> done) {
  impl_->node.verify(timeout, std::move(done));
}

detail::HandlerQueue& RaftNode::handler_queue() {
  return *impl_->runtime;
}

}  // namespace libraft
