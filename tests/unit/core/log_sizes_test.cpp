// core/log_sizes: about how many bytes a part of the log takes.
#include "core/log_sizes.hpp"

#include "support/catch.hpp"

#include <numeric>
#include <random>
#include <vector>

using libraft::LogIndex;
using libraft::core::LogSizes;

namespace {

/// Entries 1 to `last`, each of `bytes`.
LogSizes log_of(std::uint64_t last, std::size_t bytes) {
  LogSizes sizes({}, {}, 0);
  for (std::uint64_t i = 1; i <= last; ++i) sizes.append(bytes);
  return sizes;
}

}  // namespace

TEST_CASE("a part of the log takes the bytes of its entries") {
  const LogSizes sizes = log_of(1000, 100);
  CHECK(sizes.between({0}, {1000}) == 100000);
  CHECK(sizes.between({400}, {401}) == 100);
  CHECK(sizes.between({7}, {7}) == 0);
}

TEST_CASE("large entries are told from small ones") {
  LogSizes sizes = log_of(1000, 32);
  sizes.append(1u << 20);
  CHECK(sizes.between({1000}, {1001}) > (1u << 20) - (16u << 10));
  CHECK(sizes.between({0}, {900}) < 64000);
}

TEST_CASE("truncated and compacted entries do not count") {
  LogSizes sizes = log_of(1000, 100);
  sizes.truncate_from({501});
  sizes.append(50);
  CHECK(sizes.between({0}, {501}) == 50050);
  sizes.compact_to({300});
  CHECK(sizes.between({300}, {501}) == 20050);
}

TEST_CASE("a recovered log counts its entries as equally large") {
  LogSizes sizes({100}, {200}, 5000);
  CHECK(sizes.between({150}, {200}) == 2500);
  sizes.append(70);
  CHECK(sizes.between({100}, {201}) == 5070);
}

TEST_CASE("a bound in bytes ends at the lowest entry that fits") {
  const LogSizes sizes = log_of(1000, 100);
  CHECK(sizes.lowest_within({1000}, 1000) == LogIndex{990});
  CHECK(sizes.lowest_within({500}, 0) == LogIndex{500});
  CHECK(sizes.lowest_within({500}, 1u << 30) == LogIndex{0});
}

TEST_CASE("the lower bound of a part of the log counts neither padding nor estimates") {
  LogSizes sizes({100}, {200}, 5'000'000);
  for (int i = 0; i < 100; ++i) {
    sizes.append(100);
    sizes.add_padding(20'000);
  }
  CHECK(sizes.lowest_possibly_within({300}, 5000) == LogIndex{250});
  CHECK(sizes.lowest_possibly_within({300}, 10'000 + 10 * 32) == LogIndex{190});
  sizes.set_data_bytes({190}, {200}, 1000);
  CHECK(sizes.lowest_possibly_within({300}, 10'000 + 10 * 32) == LogIndex{191});
  CHECK(sizes.lowest_possibly_within({300}, 11'000 + 20 * 32) == LogIndex{180});
}

TEST_CASE("the lower bound of a part of the log never exceeds its size") {
  std::mt19937 random(1);
  std::vector<std::uint64_t> data(50, 500);  // of each entry
  LogSizes sizes({}, {data.size()}, 1000);
  const auto data_in = [&data](std::size_t after, std::size_t last) {
    return std::accumulate(data.data() + after, data.data() + last, std::uint64_t{0});
  };
  for (int step = 0; step < 3000; ++step) {
    const std::size_t after = random() % data.size();
    const std::size_t last = after + 1 + random() % (data.size() - after);
    const std::uint64_t bytes = data_in(after, last) + 32 * (last - after);
    REQUIRE(sizes.lowest_possibly_within({last}, bytes) <= LogIndex{after});
    if (step % 50 == 0) {
      sizes.truncate_from({last + 1});
      data.resize(last);
    } else if (step % 10 == 0) {
      sizes.set_data_bytes({after}, {last}, data_in(after, last));
    } else {
      const std::size_t size = random() % 2 == 0 ? 0 : random() % 9000;
      data.push_back(size);
      sizes.append(size + 32);
    }
  }
}
