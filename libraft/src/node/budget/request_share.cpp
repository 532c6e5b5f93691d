#include "node/budget/request_share.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace libraft::node {
namespace {

/// A group leaves this multiple of its loan in the pool. So one group gets a quarter, and many get less each.
constexpr std::int64_t kPoolLeftPerLoan = 3;

Completion<Applied>* completion_with_payload(Request& request) {
  if (auto* proposal = std::get_if<ProposeRequest>(&request)) return &proposal->done;
  if (auto* call = std::get_if<CallRequest>(&request)) return &call->done;
  if (auto* query = std::get_if<QueryRequest>(&request)) return &query->done;
  return nullptr;
}

}  // namespace

void GiveBack::operator()(RequestShare* share) const {
  share->give_back(bytes);
}

bool RequestShare::charge(Request& request) {
  Completion<Applied>* const done = completion_with_payload(request);
  if (done == nullptr) return true;
  const auto bytes = static_cast<std::int64_t>(charged_bytes(request));
  if (!take(bytes)) return false;
  Charge charged(this, GiveBack{bytes});
  if (auto* const call = std::get_if<CallRequest>(&request)) {
    call->charge = std::move(charged);
    return true;
  }
  detail::CancelState* const cancellation = done->cancel_state();
  *done = detail::make_completion<std::error_code, Applied>(
      [held = std::move(charged), next = std::move(*done)](std::error_code error, Applied result) mutable {
        held.reset();  // first, so that the caller has room for its next request
        next(error, std::move(result));
      },
      cancellation);
  return true;
}

bool RequestShare::take(std::int64_t bytes) {
  const std::int64_t used = used_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  const std::int64_t loan = beyond_own(used + bytes);
  const std::int64_t more = loan - beyond_own(used);
  if (more == 0) return true;
  const std::int64_t borrowed = budget_.borrowed_bytes.fetch_add(more, std::memory_order_relaxed);
  const std::int64_t left = budget_.pool_bytes - borrowed - more;
  // The first loan of a group may be larger. Otherwise, a large command would never be accepted.
  const bool fits = more == loan ? left >= 0 || borrowed <= 0 : left >= kPoolLeftPerLoan * loan;
  if (!fits) give_back(bytes);
  return fits;
}

void RequestShare::give_back(std::int64_t bytes) {
  const std::int64_t used = used_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  const std::int64_t less = beyond_own(used) - beyond_own(used - bytes);
  if (less != 0) budget_.borrowed_bytes.fetch_sub(less, std::memory_order_relaxed);
}

std::int64_t RequestShare::beyond_own(std::int64_t used) const {
  return std::max<std::int64_t>(used - budget_.own_bytes, 0);
}

}  // namespace libraft::node
