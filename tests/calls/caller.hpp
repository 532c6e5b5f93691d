// Caller: a thread of a user, which calls the members in all ways, and tells the ledger.
#pragma once

#include "calls/ledger.hpp"
#include "calls/members.hpp"

#include <libraft/ordered_client.hpp>

#include <asio/any_io_executor.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <vector>

namespace libraft::test::calls {

class Caller {
 public:
  /// `pool` runs the coroutines, and the handlers with an executor.
  Caller(std::uint64_t seed, Members& members, std::shared_ptr<Ledger> ledger, asio::any_io_executor pool,
         Duration timeout)
      : random_(seed), members_(members), ledger_(std::move(ledger)), pool_(std::move(pool)), timeout_(timeout) {}

  /// Makes a few calls in one way. It waits for their results only if that way does.
  void burst();

 private:
  enum class Style { callback, variable, executor, coroutine, future, blocking };

  /// The results of one ordered client arrive in one way, so that their order shows.
  struct Way {
    Call call;
    Style style = Style::callback;
    asio::any_io_executor strand;
  };
  struct Client {
    Way way;
    OrderedClient client;
  };

  [[nodiscard]] std::uint64_t below(std::uint64_t end) { return random_() % end; }
  [[nodiscard]] Way draw_way(Style last);
  void call_member(std::uint64_t count);
  void call_client(std::uint64_t count);
  /// `group` is empty for a node.
  template <class Target, class... Group>
  void call_target(const Way& way, const std::shared_ptr<Target>& target, std::uint64_t count, Group... group);
  /// `start` takes a completion token. The handler keeps `kept`, and so may destroy it.
  template <class Value, class Start>
  void call(const Way& way, std::uint64_t id, std::shared_ptr<void> kept, Start start);

  std::mt19937_64 random_;
  Members& members_;
  const std::shared_ptr<Ledger> ledger_;
  const asio::any_io_executor pool_;
  const Duration timeout_;
  std::vector<Client> clients_;
  std::vector<std::function<void()>> futures_;  // each waits for one
};

}  // namespace libraft::test::calls
