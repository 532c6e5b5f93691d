// The queue between other threads and the protocol strand, with real threads.
#include "base/mailbox.hpp"

#include "support/catch.hpp"

#include <thread>
#include <vector>

namespace libraft::test {

TEST_CASE("a mailbox loses no item and keeps the order of each thread") {
  base::Mailbox<int> mailbox({1000000, 1000000});
  constexpr int kEach = 20000;
  std::vector<int> taken;
  {
    std::thread other([&] {
      for (int value = 0; value < kEach; ++value) {
        int item = value;
        static_cast<void>(mailbox.put(item, 1));
      }
    });
    for (std::vector<int> batch; taken.size() < kEach;) {
      batch.clear();
      mailbox.take_all(batch);
      taken.insert(taken.end(), batch.begin(), batch.end());
    }
    other.join();
  }
  bool is_in_order = true;
  for (int value = 0; value < kEach; ++value)
    is_in_order = is_in_order && taken[static_cast<std::size_t>(value)] == value;
  CHECK(is_in_order);
}

}  // namespace libraft::test
