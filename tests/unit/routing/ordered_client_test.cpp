// OrderedClient and the time of commands, with real threads, files and sockets.
#include <libraft/ordered_client.hpp>

#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <asio/use_future.hpp>

#include <atomic>

namespace libraft::test::hosts {

TEST_CASE_METHOD(HostCluster, "an ordered client of a node or a host keeps its order while its leader ends") {
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [adjust = setup.adjust](NodeOptions& options) {
      adjust(options);
      options.stamps_commands = true;
    };
    start(std::move(setup));
  }
  const WallTime begun = std::chrono::floor<WallTime::duration>(std::chrono::system_clock::now());
  create_on_all({{1}});
  const std::chrono::seconds timeout(60);
  const std::uint64_t leader = running[1]->group({1})->wait_leader(timeout).value().value;
  const GroupHost& home = *running.at(leader % 3 + 1);
  const OrderedClient client =
      GENERATE(true, false) ? home.ordered_client({1}, timeout) : home.group({1})->ordered_client(timeout);

  std::vector<std::future<Applied>> results;
  while (results.size() < 3000) results.push_back(client.async_submit(Bytes("up"), asio::use_future));
  results.front().wait();
  running.at(leader).reset();
  std::size_t number = 0;
  for (std::future<Applied>& result : results) REQUIRE(result.get().reply.view() == std::to_string(++number));
  CHECK(client.async_submit(Bytes("up"), asio::use_future).get().reply.view() == "3001");
  CHECK(home.read_commands({1}, {1}).value().commands.at(0).time >= begun);
}

TEST_CASE_METHOD(HostCluster, "each call of an ordered client ends when its node or host is destroyed") {
  GroupHost& host = start(setup_alone());
  create_on_all({{1}});
  const OrderedClient client = GENERATE(true, false) ? host.ordered_client({1}) : host.group({1})->ordered_client();
  std::atomic<int> ended = 0;
  const auto count = [&ended](std::error_code, const Applied&) { ++ended; };
  for (int i = 0; i < 1000; ++i) i % 3 == 0 ? client.async_query("", count) : client.async_submit(Bytes("up"), count);
  CHECK(comes_true([&] { return ended > 0; }));
  running[1].reset();
  CHECK(ended == 1000);
}

}  // namespace libraft::test::hosts
