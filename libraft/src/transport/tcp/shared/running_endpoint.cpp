#include "transport/tcp/shared/running_endpoint.hpp"

#include "base/printable.hpp"

#include <utility>

namespace libraft::transport {
namespace {

/// All shards notice an outage of a peer within this time.
constexpr std::chrono::seconds kRepetitionTime{5};

template <class Result, class... Arguments>
void serialize(std::function<Result(Arguments...)>& function, std::mutex& mutex) {
  if (!function) return;
  function = [inner = std::make_shared<std::function<Result(Arguments...)>>(std::move(function)),
              &mutex](Arguments... arguments) {
    const std::lock_guard lock(mutex);
    return (*inner)(arguments...);
  };
}

}  // namespace

RunningEndpoint::RunningEndpoint(const std::vector<std::shared_ptr<threads::Worker>>& workers, const Identity& self,
                                 TcpOptions options, std::shared_ptr<Logger> logger)
    : self_(self),
      logger_(std::move(logger)),
      visitors_(std::make_shared<Visitors>(options.incoming_connections_max, true)) {
  serialize(options.certificate_name, callback_mutex_);
  serialize(options.on_greeting, callback_mutex_);
  serialize(options.is_name_of, callback_mutex_);
  shards_.reserve(workers.size());
  for (std::size_t number = 0; number < workers.size(); ++number) {
    const auto own_log = [this, number](LogLevel level, std::string_view line) { log(number, level, line); };
    shards_.push_back(
        std::make_unique<Shard>(workers[number], self, options, own_log, siblings_of(number, workers.size())));
  }
}

RunningEndpoint::~RunningEndpoint() {
  for (const auto& shard : shards_) shard->stop();
}

Switchboard::Siblings RunningEndpoint::siblings_of(std::size_t number, std::size_t count) {
  const auto hand_over = [this](std::size_t to, Tcp::socket socket) {
    shards_[to]->add([accepted = std::make_shared<Tcp::socket>(std::move(socket))](Switchboard& own) {
      own.port().take(std::move(*accepted));
    });
  };
  const auto on_visit = [this, number](NodeId peer) {
    for (std::size_t other = 0; other < shards_.size(); ++other) {
      if (other != number) shards_[other]->add([peer](Switchboard& own) { own.hurry(peer); });
    }
  };
  return {.port = {.number = number,
                   .count = count,
                   .visitors = visitors_,
                   .executor_of = [this](std::size_t of) { return shards_[of]->engine().shared().executor; },
                   .hand_over = hand_over},
          .forward = [this](std::size_t to, std::span<Message> messages) { shards_[to]->forward(messages); },
          .on_visit = on_visit,
          .outages = outages_};
}

Expected<> RunningEndpoint::start() {
  const threads::ThreadPool::Blocking blocking;  // so that nothing is deferred for which the destructor would wait
  Shard& first = *shards_.front();
  if (Expected<> opened = first.engine().open(first.port()); !opened) return opened;
  for (const auto& shard : shards_) {
    if (shard.get() != &first) shard->engine().open_beside(first.engine());
    shard->add([](Switchboard& own) { own.schedule_keepalive(); });
  }
  first.engine().accept(first.port());
  return {};
}

std::optional<Ticket> RunningEndpoint::start_group(GroupId group, MessageSink& sink, std::size_t worker) {
  Ticket ticket{std::make_shared<GroupGate>(group, sink, worker % shards_.size())};
  const std::lock_guard lock(groups_mutex_);
  if (!started_.insert(group).second) return std::nullopt;
  for (const auto& shard : shards_) {
    shard->add([gate = ticket.gate](Switchboard& own) { own.start_group(gate); },
               shard.get() == &shard_of(ticket) ? &ticket : nullptr);
  }
  return ticket;
}

void RunningEndpoint::stop_group(const Ticket& ticket) {
  // Nothing may be deferred. The caller may destroy the endpoint next, and would then wait for its own thread.
  const threads::ThreadPool::Blocking blocking(threads::Relief::after_delay);
  ticket.gate->close();
  const GroupId group = ticket.gate->group();
  const std::lock_guard lock(groups_mutex_);
  started_.erase(group);
  for (const auto& shard : shards_) {
    shard->add([group](Switchboard& own) { own.stop_group(group); });
  }
}

/// Leaves out what another shard has just said.
void RunningEndpoint::log(std::size_t shard, LogLevel level, std::string_view line) {
  if (!logger_ || !logger_->is_enabled(level)) return;
  if (shards_.size() > 1) {
    const auto now = std::chrono::steady_clock::now();
    const std::lock_guard lock(log_mutex_);
    std::erase_if(logged_, [now](const auto& each) { return now - each.second.at > kRepetitionTime; });
    Logged& logged = logged_.try_emplace(std::string(line), Logged{shard, now}).first->second;
    if (logged.shard != shard) return;
    logged.at = now;
  }
  logger_->log(level, base::printable(line));
}

}  // namespace libraft::transport
