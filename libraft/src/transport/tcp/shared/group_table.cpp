#include "transport/tcp/shared/group_table.hpp"

namespace libraft::transport {

void GroupGate::receive(std::span<Message> messages) {
  const std::lock_guard lock(mutex_);
  if (sink_ != nullptr) sink_->receive(messages);
}

void GroupGate::report(NodeId peer, PeerEvent event) {
  const std::lock_guard lock(mutex_);
  if (sink_ != nullptr) sink_->peer_changed(peer, event);
}

void GroupGate::close() {
  const std::lock_guard lock(mutex_);
  sink_ = nullptr;
}

GroupTable::Group* GroupTable::find(GroupId id) {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

void GroupTable::receive(std::span<Message> messages) {
  // In a short loop, the processor waits for the memory of many groups at once.
  for (const Message& message : messages) {
    if (const Group* const group = find(message.route.group)) group->gate->prefetch();
  }
  while (!messages.empty()) {
    const GroupId id = messages.front().route.group;
    std::size_t count = 1;
    while (count < messages.size() && messages[count].route.group == id) ++count;
    if (Group* const group = find(id)) group->gate->receive(messages.first(count));
    messages = messages.subspan(count);
  }
}

}  // namespace libraft::transport
