#include "calls/caller.hpp"

#include <asio/awaitable.hpp>
#include <asio/bind_executor.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/redirect_error.hpp>
#include <asio/strand.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>

#include <array>
#include <future>
#include <string>
#include <type_traits>
#include <utility>

namespace libraft::test::calls {
namespace {

thread_local bool is_calling = false;

struct Handler {
  template <class Value>
  void operator()(std::error_code error, const Value& value) {
    if (is_calling) ledger->report("a handler runs inside a call");
    kept.reset();
    ledger->end(id, error, value);
  }

  std::shared_ptr<Ledger> ledger;
  std::uint64_t id = 0;
  std::shared_ptr<void> kept;
};

#if defined(ASIO_HAS_CO_AWAIT)
template <class Value, class Start>
asio::awaitable<void> await_result(Start start, Handler handler) {
  std::error_code error;
  auto token = asio::redirect_error(asio::use_awaitable, error);
  const Value value = co_await start(token);
  handler(error, value);
}
#endif

ReadOptions read_options_of(const Call& call) {
  ReadOptions options;
  if (call.kind == Call::Kind::local_query) options.consistency = Consistency::local;
  if (!call.order) options.timeout = call.timeout;
  return options;
}

}  // namespace

void Caller::burst() {
  const std::uint64_t count = 1 + below(std::uint64_t{1} << below(8));
  below(2) == 0 ? call_member(count) : call_client(count);
  for (const auto& wait : std::exchange(futures_, {})) wait();
}

Caller::Way Caller::draw_way(Style last) {
  constexpr std::array kNames{"callback", "variable", "executor", "coroutine", "future", "blocking"};
  const std::vector<GroupId> groups = members_.groups();
  // Half of the bursts have a callback, because the caller then goes on at once.
  const std::size_t style = below(2) == 0 ? 0 : static_cast<std::size_t>(below(static_cast<std::uint64_t>(last) + 1));
  return {{Call::Kind::command, groups[below(groups.size())], 1 + below(members_.size()), kNames.at(style), timeout_},
          static_cast<Style>(style),
          asio::make_strand(pool_)};
}

void Caller::call_member(std::uint64_t count) {
  Way way = draw_way(Style::blocking);
  const Member member = members_.get(way.call.member);
  const GroupId group = way.call.group;
  if (way.style == Style::blocking) count = 1 + count % 3;
  if (member.host && below(3) != 0) return call_target(way, member.host, count, group);
  way.call.way += " on a replica";
  if (const auto node = member.replica(group)) call_target(way, node, count);
}

template <class Target, class... Group>
void Caller::call_target(const Way& way, const std::shared_ptr<Target>& target, std::uint64_t count, Group... group) {
  const std::shared_ptr<void> kept = below(8) == 0 ? target : nullptr;
  const auto end = [this](std::uint64_t id, const auto& result) {
    using Value = std::remove_cvref_t<decltype(*result)>;
    ledger_->end(id, result.error(), result ? *result : Value());
  };
  for (; count > 0; --count) {
    Call next = way.call;
    next.kind = below(3) != 0 ? Call::Kind::command : static_cast<Call::Kind>(1 + below(3));
    const ReadOptions read = read_options_of(next);
    SubmitOptions submit;
    submit.timeout = timeout_;
    FeedOptions feed;
    feed.wait = std::chrono::milliseconds(below(20));
    const LogIndex from = next.from = {1 + ledger_->acknowledged(next.group).value * (7 + below(2)) / 8};
    if (next.kind == Call::Kind::feed) next.timeout = std::chrono::seconds(17);
    const Call::Kind kind = next.kind;
    const std::uint64_t id = ledger_->begin(std::move(next));
    const std::string text = std::to_string(id);
    const bool blocks = way.style == Style::blocking;
    if (kind == Call::Kind::command) {
      blocks ? end(id, target->submit(group..., Bytes(text), submit)) : call<Applied>(way, id, kept, [=](auto&& token) {
        return target->async_submit(group..., Bytes(text), submit, std::forward<decltype(token)>(token));
      });
    } else if (kind == Call::Kind::feed) {
      blocks ? end(id, target->read_commands(group..., from, feed))
             : call<CommandBatch>(way, id, kept, [=](auto&& token) {
                 return target->async_read_commands(group..., from, feed, std::forward<decltype(token)>(token));
               });
    } else {
      blocks ? end(id, target->query(group..., text, read)) : call<Applied>(way, id, kept, [=](auto&& token) {
        return target->async_query(group..., text, read, std::forward<decltype(token)>(token));
      });
    }
  }
}

/// A client is used for a while after it has ended, and after the end of its member.
void Caller::call_client(std::uint64_t count) {
  constexpr std::size_t kClientsMax = 6;
  if (clients_.size() < kClientsMax) {
    Way way = draw_way(Style::future);
    const Member member = members_.get(way.call.member);
    const auto node = member.host && below(3) != 0 ? nullptr : member.replica(way.call.group);
    if (!member.is_up()) return;
    way.call.order = std::make_shared<Order>();
    way.call.way += node ? " in order on a replica" : " in order";
    const OrderedClient client =
        node ? node->ordered_client(timeout_) : member.host->ordered_client(way.call.group, timeout_);
    clients_.push_back({std::move(way), client});
  }
  std::swap(clients_[below(clients_.size())], clients_.back());
  const Way way = clients_.back().way;
  const auto client = std::make_shared<OrderedClient>(clients_.back().client);
  if (below(client->has_ended() ? 3 : 16) == 0) clients_.pop_back();
  const std::uint64_t queries_in_8 = below(2) == 0 ? 0 : below(8);
  // Local queries end while this thread still calls, so both threads pass results on.
  const bool streams = way.style == Style::callback && below(4) == 0;
  if (streams) count += 1000;
  for (; count > 0; --count) {
    Call next = way.call;
    if (below(8) < queries_in_8) next.kind = below(2) == 0 ? Call::Kind::query : Call::Kind::local_query;
    if (streams) next.kind = Call::Kind::local_query;
    const ReadOptions read = read_options_of(next);
    const bool is_command = next.kind == Call::Kind::command;
    const std::uint64_t id = ledger_->begin(std::move(next));
    call<Applied>(way, id, client, [=](auto&& token) {
      using Token = decltype(token);
      return is_command ? client->async_submit(Bytes(std::to_string(id)), std::forward<Token>(token))
                        : client->async_query(std::to_string(id), read, std::forward<Token>(token));
    });
  }
}

template <class Value, class Start>
void Caller::call(const Way& way, std::uint64_t id, std::shared_ptr<void> kept, Start start) {
  Handler handler{ledger_, id, std::move(kept)};
  is_calling = true;
  if (way.style == Style::callback) {
    start(std::move(handler));
  } else if (way.style == Style::variable) {
    start(handler);
    if (!handler.ledger) ledger_->report("a call has emptied the variable with its handler");
#if defined(ASIO_HAS_CO_AWAIT)
  } else if (way.style == Style::coroutine) {
    asio::co_spawn(way.strand, await_result<Value>(std::move(start), std::move(handler)), asio::detached);
#endif
  } else if (way.style == Style::future) {
    futures_.emplace_back([ledger = ledger_, id, future = start(asio::use_future).share()] {
      try {
        ledger->end(id, {}, future.get());
      } catch (const std::system_error& thrown) {
        ledger->end(id, thrown.code(), Value());
      }
    });
  } else {
    start(asio::bind_executor(way.strand, std::move(handler)));
  }
  is_calling = false;
}

}  // namespace libraft::test::calls
