#include "http/blocking.hpp"

#include "threads/thread_pool.hpp"

namespace libraft::http {

void try_blocking(const std::function<void()>& work) {
  const threads::ThreadPool::Blocking blocking;
  if (!threads::ThreadPool::blocks_all_work()) work();
}

}  // namespace libraft::http
