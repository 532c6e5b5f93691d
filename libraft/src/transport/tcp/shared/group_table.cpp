#include "transport/tcp/shared/group_table.hpp"

#include "base/prefetch.hpp"

namespace libraft::transport {

void GroupGate::receive(std::span<Message> messages) {
  const std::lock_guard lock(mutex_);
  if (sink_ != nullptr) sink_->receive(messages);
}

void GroupGate::report(NodeId peer, PeerEvent event) {
  const std::lock_guard lock(mutex_);
  if (sink_ != nullptr) sink_->peer_changed(peer, event);
}

void GroupGate::prefetch_sink() const {
  constexpr std::size_t kSinkBytes = 384;  // about the inbox of a node
  base::prefetch(sink_address_, kSinkBytes);
}

void GroupGate::close() {
  const std::lock_guard lock(mutex_);
  sink_ = nullptr;
}

GroupTable::Group* GroupTable::find(GroupId id) {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

/// Messages for many groups find all of them cold. Each pass loads what the next one needs, for all groups at once.
void GroupTable::prefetch(std::span<const Message> messages) {
  for (const Message& message : messages) {
    if (const Group* const group = find(message.route.group)) base::prefetch(*group->gate);
  }
  for (const Message& message : messages) {
    if (const Group* const group = find(message.route.group)) group->gate->prefetch_sink();
  }
}

void GroupTable::receive(std::span<Message> messages) {
  prefetch(messages);
  while (!messages.empty()) {
    const GroupId id = messages.front().route.group;
    std::size_t count = 1;
    while (count < messages.size() && messages[count].route.group == id) ++count;
    if (Group* const group = find(id)) group->gate->receive(messages.first(count));
    messages = messages.subspan(count);
  }
}

void GroupTable::log(LogLevel level, std::string_view line) {
  if (logger_ && logger_->is_enabled(level)) logger_->log(level, line);
}

}  // namespace libraft::transport
