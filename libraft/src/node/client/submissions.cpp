#include "node/client/submissions.hpp"

#include "base/to_size.hpp"

#include <libraft/error.hpp>

namespace libraft::node {

void Submissions::take(SubmitRequest&& request, std::size_t others) {
  const protocol::Submission& call = request.call;
  if (call.client.empty() != (call.sequence == 0) || call.client.size() > SubmitOptions::kClientBytesMax ||
      call.window > call.sequence || (call.releases_sessions && !protocol::release_in(call.command))) {
    return end_with(request.done, errc::invalid_argument);
  }
  const std::size_t bytes = call.bytes();
  if (bytes > options_.core.command_bytes_max) return end_with(request.done, errc::command_too_large);
  const bool is_full =
      calls_.size() + others >= options_.inbox_messages_max || bytes_ + bytes > options_.inbox_bytes_max;
  if (is_full && !call.waits_for_room()) return end_with(request.done, errc::overloaded);
  calls_.push_back({std::move(request.done), bytes, request.begun_at});
  ++open_;
  bytes_ += bytes;
  new_.push_back(std::move(request.call));
}

TimePoint Submissions::end(std::uint64_t ticket, std::error_code error, Applied result) {
  Call call = std::move(calls_[base::to_size(ticket - first_)]);
  bytes_ -= call.bytes;
  --open_;
  for (; !calls_.empty() && !calls_.front().done; ++first_) calls_.pop_front();
  call.done(error, std::move(result));
  return call.begun_at;
}

void Submissions::end_all(const protocol::Forwarding& forwarding, std::error_code harmless) {
  new_.clear();
  while (!calls_.empty()) end(first_, forwarding.may_be_appended(first_) ? errc::interrupted : harmless);
}

}  // namespace libraft::node
