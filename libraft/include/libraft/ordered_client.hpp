// OrderedClient: has many commands in flight, which run in the order of the calls.
#pragma once

#include <libraft/components.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/detail/handler_operation.hpp>
#include <libraft/detail/handler_signature.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>

#include <asio/async_result.hpp>

#include <memory>
#include <string>
#include <system_error>
#include <utility>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// A client whose requests run in the order of its calls, each command exactly once, with many in flight.
///
/// Get one from RaftNode::ordered_client() or GroupHost::ordered_client(), for each connection or stream.
///
/// ```cpp
/// libraft::OrderedClient client = node.ordered_client();
/// client.async_submit(libraft::Bytes("open alice"), on_result);
/// client.async_submit(libraft::Bytes("pay alice 5"), on_result);
/// client.async_query("alice", on_result);
/// ```
///
/// **Errors.** A command runs only if all earlier ones of the client have run. So the first command that fails ends the
/// client, and later calls get `errc::earlier_command_failed`. Get a new client to go on. `errc::reply_expired` does
/// not end it, because that command has run.
///
/// **Completion handlers** are those of RaftNode. They get their results in the order of the calls. To wait for one,
/// pass `asio::use_future`.
///
/// **Thread safety.** Any thread may call any function while the node or host exists. A copy is the same client. Calls
/// go on if the client is destroyed.
///
/// The guide is docs/using/ordering.md.
class LIBRAFT_EXPORT OrderedClient {
 public:
  /// Has the cluster execute `command` after all earlier requests of this client. It has the results of
  /// RaftNode::async_submit(), and `errc::cluster_too_old` before kOrderClusterVersion.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token>
  auto async_submit(Bytes command, Token&& token) const {
    auto begin = [command = std::move(command), self = *this](Completion done) mutable {
      self.begin_submit(std::move(command), std::move(done));
    };
    return initiate(std::move(begin), token);
  }

  /// Passes `request` to StateMachine::query(). Whatever `options` says, the answer reflects all earlier commands of
  /// this client, and no later one. It has the results of RaftNode::async_query().
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token>
  auto async_query(std::string request, ReadOptions options, Token&& token) const {
    auto begin = [request = std::move(request), options, self = *this](Completion done) mutable {
      self.begin_query(std::move(request), options, std::move(done));
    };
    return initiate(std::move(begin), token);
  }
  /// Queries the state machine, with default options.
  template <class Token>
  auto async_query(std::string request, Token&& token) const {
    return async_query(std::move(request), ReadOptions(), std::forward<Token>(token));
  }

 private:
  friend class RaftNode;
  friend class GroupHost;

  using Completion = detail::Completion<std::error_code, Applied>;

  OrderedClient(std::shared_ptr<void> sequencer, detail::HandlerQueue& queue)
      : sequencer_(std::move(sequencer)), queue_(&queue) {}

  template <class Begin, class Token>
  auto initiate(Begin begin, Token& token) const {
    if constexpr (detail::check_handler<Token, Applied>()) {
      return asio::async_initiate<Token, void(std::error_code, Applied)>(
          // NOLINTNEXTLINE(performance-unnecessary-value-param): the call moves from its captures
          [](auto handler, detail::HandlerQueue* queue, Begin start) {
            using Operation = detail::HandlerOperation<decltype(handler), std::error_code, Applied>;
            start(Operation::create(std::move(handler), *queue));
          },
          token, queue_, std::move(begin));
    }
  }

  /// Returns an id that no other client has.
  [[nodiscard]] static std::string draw_id();
  void begin_submit(Bytes command, Completion done) const;
  void begin_query(std::string request, ReadOptions options, Completion done) const;

  // A node::Sequencer. To declare its namespace here would make `node` ambiguous after `using namespace libraft`.
  std::shared_ptr<void> sequencer_;
  detail::HandlerQueue* queue_;
};

/// @}

}  // namespace libraft
