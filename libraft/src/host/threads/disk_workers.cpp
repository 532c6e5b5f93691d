#include "host/threads/disk_workers.hpp"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <iterator>
#include <mutex>
#include <optional>
#include <utility>

namespace libraft::hosting {

struct DiskWorkers::Client {
  Client(std::shared_ptr<DiskWorkers> of, bool has_limit) : workers(std::move(of)), is_limited(has_limit) {}

  const std::shared_ptr<DiskWorkers> workers;
  bool is_limited;  // guarded by the mutex of the queues
};

class DiskWorkers::Queues {
 public:
  struct Job {
    std::shared_ptr<Client> client;
    std::function<void()> function;
  };

  explicit Queues(std::size_t limited_max) : limited_free_(limited_max) {}

  void add(Job job) {
    bool can_run = true;
    {
      const std::lock_guard lock(mutex_);
      can_run = !job.client->is_limited || limited_free_ > 0;
      (job.client->is_limited ? limited_ : others_).push_back(std::move(job));
    }
    if (can_run) changed_.notify_one();
  }

  void lift_limit(Client& client) {
    const std::lock_guard lock(mutex_);
    client.is_limited = false;
    const auto is_other = [&client](const Job& job) { return job.client.get() != &client; };
    const auto own = std::stable_partition(limited_.begin(), limited_.end(), is_other);
    if (own == limited_.end()) return;
    std::move(own, limited_.end(), std::back_inserter(others_));
    limited_.erase(own, limited_.end());
    changed_.notify_all();
  }

  [[nodiscard]] bool is_contended() {
    const std::lock_guard lock(mutex_);
    return limited_free_ == 0 && !limited_.empty();
  }

  /// Each job keeps the workers alive, so none is left when they end.
  void end() {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
    changed_.notify_all();
  }

  void work() {
    std::unique_lock lock(mutex_);
    while (!is_ending_) {
      const bool takes_limited = limited_free_ > 0 && !limited_.empty();
      std::deque<Job>& queue = takes_limited ? limited_ : others_;
      if (queue.empty()) {
        changed_.wait(lock);
        continue;
      }
      if (takes_limited) --limited_free_;
      {
        const Job job = std::move(queue.front());
        queue.pop_front();
        lock.unlock();
        job.function();
      }
      lock.lock();
      if (takes_limited) ++limited_free_;
    }
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  // Guarded by mutex_:
  std::deque<Job> limited_;
  std::deque<Job> others_;
  std::size_t limited_free_;
  bool is_ending_ = false;
};

DiskWorkers::DiskWorkers(const Options& options) : queues_(std::make_shared<Queues>(options.limited_max)) {
  try {
    while (threads_.size() < options.threads) threads_.emplace_back([queues = queues_] { queues->work(); });
  } catch (...) {
    end();
    throw;
  }
}

DiskWorkers::~DiskWorkers() {
  end();
}

void DiskWorkers::end() {
  queues_->end();
  for (std::thread& thread : threads_) thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
}

std::shared_ptr<DiskWorkers::Client> DiskWorkers::client() {
  return std::make_shared<Client>(shared_from_this(), false);
}

std::shared_ptr<DiskWorkers::Client> DiskWorkers::limited_client() {
  return std::make_shared<Client>(shared_from_this(), true);
}

void DiskWorkers::post(const std::shared_ptr<Client>& client, std::function<void()> job) {
  client->workers->queues_->add({client, std::move(job)});
}

void DiskWorkers::pause(Client& client, std::chrono::nanoseconds time) {
  if (!client.workers->queues_->is_contended()) std::this_thread::sleep_for(time);
}

void DiskWorkers::lift_limit(Client& client) {
  client.workers->queues_->lift_limit(client);
}

}  // namespace libraft::hosting
