// Forwards the connections between nodes with tcp_transport, and interrupts some of them like a broken network: nothing
// arrives, nobody is told, and what is under way arrives late.
//
//     partition_proxy ADDRESS NAME:PORT:TARGET...
//
// For each node, the proxy listens on PORT and forwards to TARGET. Each line on standard input lists the connections
// that are interrupted from then on, such as "n1>n2 n3>n2". An empty line repairs all. The end of the input ends the
// proxy.
#include "transport/tcp/frame.hpp"

#include <libraft/http/node_names.hpp>

#include <asio.hpp>

#include <array>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <variant>

using asio::awaitable;
using asio::use_awaitable;
using asio::ip::tcp;
using libraft::NodeId;

namespace {

using Link = std::pair<NodeId, NodeId>;  // who has connected to whom

std::set<Link> interrupted;

awaitable<void> pass(const Link& link) {
  asio::steady_timer timer(co_await asio::this_coro::executor);
  while (interrupted.contains(link)) {
    timer.expires_after(std::chrono::milliseconds(5));
    co_await timer.async_wait(use_awaitable);
  }
}

/// Ends when one end closes the connection, and closes it at the other end too.
awaitable<void> forward(std::shared_ptr<tcp::socket> from, std::shared_ptr<tcp::socket> to, Link link) {
  std::array<char, 65536> buffer{};
  std::error_code error;
  while (!error) {
    const std::size_t size = co_await from->async_read_some(asio::buffer(buffer), redirect_error(use_awaitable, error));
    co_await pass(link);
    if (!error) co_await async_write(*to, asio::buffer(buffer, size), redirect_error(use_awaitable, error));
  }
  std::error_code ignored;
  to->close(ignored);
  from->close(ignored);
}

/// The first frame of a connection says who has opened it.
awaitable<void> serve(tcp::socket accepted, NodeId to, tcp::endpoint target) {
  const auto client = std::make_shared<tcp::socket>(std::move(accepted));
  const auto server = std::make_shared<tcp::socket>(client->get_executor());
  libraft::transport::FrameReader reader(1024);
  std::string begin;
  Link link{{}, to};
  while (link.first == NodeId{}) {
    std::array<char, 1> byte{};
    co_await async_read(*client, asio::buffer(byte), use_awaitable);
    begin += byte[0];
    std::string_view input(byte.data(), 1);
    const auto item = reader.next(input);
    if (const auto* hello = std::get_if<libraft::transport::Hello>(&item)) link.first = hello->route.from;
    if (!reader.problem().empty()) co_return;
  }
  co_await pass(link);
  co_await server->async_connect(target, use_awaitable);
  co_await async_write(*server, asio::buffer(begin), use_awaitable);
  co_spawn(client->get_executor(), forward(client, server, link), asio::detached);
  co_await forward(server, client, link);
}

awaitable<void> listen(tcp::endpoint at, NodeId to, tcp::endpoint target) {
  tcp::acceptor acceptor(co_await asio::this_coro::executor, at);
  while (true) {
    tcp::socket client = co_await acceptor.async_accept(use_awaitable);
    const auto executor = client.get_executor();
    // A connection that fails ends alone.
    co_spawn(executor, serve(std::move(client), to, target), [](const std::exception_ptr&) {});
  }
}

NodeId node(std::string_view name) {
  return libraft::readable::node_id_of(name);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) {
    std::cerr << "usage: partition_proxy ADDRESS NAME:PORT:TARGET...\n";
    return 2;
  }
  asio::io_context context;
  const auto address = asio::ip::make_address(argv[1]);
  for (int i = 2; i < argc; ++i) {
    std::istringstream words(argv[i]);
    std::string name;
    std::uint16_t port = 0;
    std::uint16_t target = 0;
    char colon = 0;
    std::getline(words, name, ':');
    words >> port >> colon >> target;
    co_spawn(context, listen({address, port}, node(name), {address, target}), [](const std::exception_ptr& error) {
      if (error) std::rethrow_exception(error);  // the port is taken
    });
  }
  std::thread input([&context] {
    for (std::string line; std::getline(std::cin, line);) {
      std::set<Link> links;
      std::istringstream words(line);
      for (std::string word; words >> word;) {
        const std::size_t arrow = word.find('>');
        links.emplace(node(word.substr(0, arrow)), node(word.substr(arrow + 1)));
      }
      asio::post(context, [links] { interrupted = links; });
    }
    context.stop();
  });
  context.run();
  input.join();
  return 0;
}
