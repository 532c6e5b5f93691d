#include "protocol/forwarding.hpp"

#include "protocol/envelope.hpp"

#include <utility>
#include <vector>

namespace libraft::protocol::forwarding {

void take(const Context& context, ForwardBatch&& batch) {
  context.out.send(
      rpc::request_to(batch.leader, context.members().founder, rpc::Forwarded{batch.number, std::move(batch.entries)}));
}

void take(const Context& context, const BatchAppended& appended) {
  if (!appended.error)
    context.out.notices.emplace_back(CommitAwaited{appended.sender.from, context.status.log_last.index});
  context.reply(appended.sender, rpc::ForwardResult{appended.number, !appended.error});
}

void on_rpc(const Context& context, const rpc::Rpc& rpc) {
  if (const auto* const answer = std::get_if<rpc::ForwardResult>(&rpc.body))
    context.out.actions.emplace_back(BatchAnswered{rpc.route.from, answer->batch, answer->is_appended});
  const auto* const forwarded = std::get_if<rpc::Forwarded>(&rpc.body);
  if (forwarded == nullptr) return;
  if (!context.leads() || rpc.route.founder != context.members().founder)
    return context.reply(rpc.route, rpc::ForwardResult{forwarded->batch, false});
  // An entry that the core refuses would hold up the others, and one that no node can apply would fail them all.
  std::vector<Bytes> entries;
  entries.reserve(forwarded->entries.size());
  const std::size_t time_bytes = context.options.stamps_commands ? kTimeBytes : 0;
  for (const Bytes& entry : forwarded->entries) {
    if (entry.size() + time_bytes > context.options.core.command_bytes_max) continue;
    if (const auto envelope = open_envelope(entry); envelope && envelope->time == WallTime{}) entries.push_back(entry);
  }
  if (!entries.empty()) context.out.mark(Mark::commands_forwarded);
  context.out.actions.emplace_back(AppendBatch{rpc.route, forwarded->batch, std::move(entries)});
}

}  // namespace libraft::protocol::forwarding
