// OrderedClient: has many commands in flight, which run in the order of the calls.
#pragma once

#include <libraft/components.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/detail/initiation.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>

#include <memory>
#include <string>
#include <system_error>
#include <utility>

namespace libraft {

/// @cond
namespace detail {
class ClientGate;
}  // namespace detail
/// @endcond

/// @addtogroup run_a_node
/// @{

/// A client whose requests run in the order of its calls, each command exactly once, with many in flight.
///
/// Get one from RaftNode::ordered_client() or GroupHost::ordered_client(), for each connection or stream.
///
/// ```cpp
/// libraft::OrderedClient client = node.ordered_client();
/// client.async_submit("open alice", on_result);
/// client.async_submit("pay alice 5", on_result);
/// client.async_query("alice", on_result);
/// ```
///
/// **Errors.** A command runs only if all earlier ones of the client have run. So the first command that fails ends the
/// client, and later calls get `errc::earlier_command_failed`. Get a new client to go on. `errc::reply_expired` does
/// not end it, because that command has run. Under overload, calls wait until their timeout.
///
/// **Completion handlers** are those of RaftNode. They get their results in the order of the calls. To wait for one,
/// pass `asio::use_future`. A cancelled call ends at once. Its command keeps its place if a later call waits behind it.
/// Otherwise it has one more election timeout, and ends the client if it has not run by then.
///
/// **Thread safety.** Any thread may call any function. After the end of the node or host, calls get `errc::stopped`.
///
/// **Ownership.** A copy is the same client, and so is an object that was moved from. Calls go on if the last copy is
/// destroyed. After them, the cluster releases the session of the client.
///
/// The guide is docs/using/ordering.md.
class LIBRAFT_EXPORT OrderedClient {
 public:
  OrderedClient(const OrderedClient&) = default;             ///< refers to the same client
  OrderedClient& operator=(const OrderedClient&) = default;  ///< refers to the other client from now on
  ~OrderedClient() = default;

  /// Has the cluster execute `command` after all earlier requests of this client. It has the results of
  /// RaftNode::async_submit().
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_submit(TextOrBytes command, Token&& token = {}) const {
    auto begin = [command = std::move(command).to_bytes(), client = impl_.get()](Completion done) mutable {
      begin_submit(*client, std::move(command), std::move(done));
    };
    return initiate(std::move(begin), std::forward<Token>(token));
  }

  /// Passes `request` to StateMachine::query(). Whatever `options` says, the answer reflects all earlier commands of
  /// this client and no later one, and is at least as new as its earlier answers.
  ///
  /// It has the results of RaftNode::async_query(), but waits for a leader, and has the timeout of the client. A
  /// ReadOptions::timeout other than the default limits it too, from the moment when its turn has come.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_query(TextOrBytes request, ReadOptions options, Token&& token = {}) const {
    auto begin = [request = std::move(request).to_string(), options, client = impl_.get()](Completion done) mutable {
      begin_query(*client, std::move(request), options, std::move(done));
    };
    return initiate(std::move(begin), std::forward<Token>(token));
  }
  /// Queries the state machine, with default options.
  template <detail::TokenInPlaceOf<ReadOptions> Token = detail::DefaultToken>
  auto async_query(TextOrBytes request, Token&& token = {}) const {
    return async_query(std::move(request), ReadOptions(), std::forward<Token>(token));
  }

  /// Returns true if each further call fails: a command has failed, or the node or host is gone.
  [[nodiscard]] bool has_ended() const;

 private:
  friend detail::ClientGate;

  using Completion = detail::Completion<std::error_code, Applied>;
  class Impl;

  /// @cond
  /// Points to the queue for a new handler. While it exists, the node or host does not end.
  class LIBRAFT_EXPORT Visit {
   public:
    explicit Visit(const Impl& client);
    ~Visit();
    Visit(const Visit&) = delete;
    Visit& operator=(const Visit&) = delete;

    detail::HandlerQueue& operator*() const { return queue_; }
    detail::HandlerQueue* operator->() const { return &queue_; }

   private:
    detail::ClientGate& gate_;
    detail::HandlerQueue& queue_;
  };
  /// @endcond

  explicit OrderedClient(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

  template <class Begin, class Token>
  auto initiate(Begin begin, Token&& token) const {
    return detail::initiate<Applied>([client = impl_] { return Visit(*client); }, std::move(begin),
                                     std::forward<Token>(token));
  }

  static void begin_submit(const Impl& client, Bytes command, Completion done);
  static void begin_query(const Impl& client, std::string request, ReadOptions options, Completion done);

  std::shared_ptr<Impl> impl_;  // never null
};

/// @}

}  // namespace libraft
