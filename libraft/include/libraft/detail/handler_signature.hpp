// Reports a completion handler with the wrong signature in one sentence, in place of the many lines that Asio needs.
#pragma once

#include <libraft/detail/asio_config.hpp>
#include <libraft/types.hpp>

#include <asio/async_result.hpp>

#include <string>
#include <system_error>
#include <type_traits>
#include <vector>

namespace libraft {
struct Applied;
class Backup;
struct CommandBatch;
struct RecoveryPlan;
struct ReplicaMove;
struct RestorePlan;
struct Verification;
}  // namespace libraft

namespace libraft::detail {

template <class... Results>
struct HandlerResults {};

/// Returns true if `Token` can complete with an error code and `Results`. Otherwise the compiler prints the signature.
template <class Token, class... Results>
consteval bool check_handler() {
  constexpr bool fits = asio::completion_token_for<Token, void(std::error_code, Results...)>;
  using Given = HandlerResults<Results...>;
  if constexpr (std::is_same_v<Given, HandlerResults<>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<Applied>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::Applied)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<LogIndex>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::LogIndex)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<NodeId>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::NodeId)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<Backup>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::Backup)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<Verification>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::Verification)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<CommandBatch>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::CommandBatch)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<std::string>>) {
    static_assert(fits, "the completion handler must be callable as void(std::error_code, std::string)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<RecoveryPlan, std::string>>) {
    static_assert(
        fits, "the completion handler must be callable as void(std::error_code, libraft::RecoveryPlan, std::string)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<std::vector<ReplicaMove>, std::string>>) {
    static_assert(fits,
                  "the completion handler must be callable as void(std::error_code, std::vector<libraft::ReplicaMove>, "
                  "std::string)");
  } else if constexpr (std::is_same_v<Given, HandlerResults<RestorePlan, std::string>>) {
    static_assert(
        fits, "the completion handler must be callable as void(std::error_code, libraft::RestorePlan, std::string)");
  } else {
    static_assert(std::is_same_v<Given, HandlerResults<LogId>>, "add the signature of the new request above");
    static_assert(fits, "the completion handler must be callable as void(std::error_code, libraft::LogId)");
  }
  return fits;
}

}  // namespace libraft::detail
