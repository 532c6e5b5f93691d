#include "host/cluster/placement_host.hpp"

#include "host/cluster/replacement.hpp"
#include "host/stop_replicas.hpp"
#include "runtime/node_factory.hpp"
#include "threads/thread_pool.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::hosting {

using routing::kPlacementGroup;

Result<bool> PlacementHost::has_data() {
  const Result<bool> exists = local_.files().exists(placement_folder(local_));
  if (!exists || !*exists) return exists;
  const std::unique_ptr<Storage> storage = storage_of(local_, kPlacementGroup);
  const auto state = storage->open();
  detail_ = storage->error_detail();
  if (state.error() == errc::corrupt_data) return true;  // the node repairs it
  if (!state) return state.error();
  if (!*state) return false;
  const Identity& owner = (*state)->identity;
  const HostSetup& setup = local_.setup;
  if (owner.cluster == setup.cluster && owner.node == setup.id) return true;
  detail_ = fmt::format("{} belongs to host {} of cluster {:016x}. Check `id`, `cluster` and `folder`", setup.folder,
                        owner.node.value, owner.cluster.value);
  return errc::identity_mismatch;
}

bool PlacementHost::visit(GroupId group, const std::function<void(node::Node&)>& use) {
  if (group != kPlacementGroup) {
    return local_.table->visit(group,
                               [&use](const Replica& replica) { use(detail::NodeFactory::node_of(*replica.node)); });
  }
  const std::lock_guard lock(node_mutex_);
  if (node_) use(detail::NodeFactory::node_of(*node_));
  return node_ != nullptr;
}

Outcome PlacementHost::open_placement(placement::Opening opening, const NodeOptions& options,
                                      std::unique_ptr<StateMachine> machine) {
  const threads::ThreadPool::Blocking blocking;
  const std::lock_guard lock(life_mutex_);
  Outcome outcome = is_stopped_ ? Outcome() : start_node(opening, options, std::move(machine));
  const std::lock_guard node_lock(node_mutex_);
  has_opened_ = true;
  opened_.notify_all();
  return outcome;
}

void PlacementHost::wait_opened(Duration timeout) {
  std::unique_lock lock(node_mutex_);
  opened_.wait_for(lock, std::min<Duration>(timeout, std::chrono::days(1)), [this] { return has_opened_; });
}

Outcome PlacementHost::start_node(placement::Opening opening, const NodeOptions& options,
                                  std::unique_ptr<StateMachine> machine) {
  end_node(stop_at_once());
  local_.note_placement();
  Outcome failure;
  if (opening == placement::Opening::discard) failure = delete_storage(local_, kPlacementGroup);
  if (opening == placement::Opening::recover) failure = replace_by_recovery(local_, kPlacementGroup);
  if (failure) return failure;
  Components components{routing::Channel::placement_transport(channel_), storage_of(local_, kPlacementGroup),
                        std::move(machine), nullptr, local_.logger_of(kPlacementGroup)};
  std::string reason;
  auto node = detail::NodeFactory::create(
      options, std::move(components), [this] { return local_.runtime_on(0); }, {}, &reason);
  if (!node) return failure_of(node.error(), "the placement group did not start", reason);
  detail::NodeFactory::node_of(**node).follow_placement({});
  const std::error_code error = (*node)->start();
  const Status status = (*node)->status();
  {
    const std::lock_guard node_lock(node_mutex_);
    node_ = *std::move(node);
  }
  if (!error || error == errc::identity_mismatch) return {};  // the placer discards a superseded log
  return failure_of(error, "the placement group did not start", status.failure ? status.failure->reason : "");
}

void PlacementHost::retire() {
  local_.retire();
  const std::lock_guard lock(life_mutex_);
  end_node(stop_at_once());
}

void PlacementHost::stop(const StopOptions& options) {
  const std::lock_guard lock(life_mutex_);
  is_stopped_ = true;
  end_node(options);
}

void PlacementHost::end_node(const StopOptions& options) {
  if (!node_) return;
  static_cast<void>(node_->stop(options));  // after a timeout, the destructor leaves the rest to another thread
  std::unique_lock lock(node_mutex_);
  const std::unique_ptr<RaftNode> ended = std::move(node_);
  lock.unlock();
}

}  // namespace libraft::hosting
