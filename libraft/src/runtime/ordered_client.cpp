#include <libraft/ordered_client.hpp>

#include "base/little_endian.hpp"
#include "node/client/sequencer.hpp"

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <random>

namespace libraft {

std::string OrderedClient::draw_id() {
  static std::mutex mutex;
  static std::random_device source;  // making one takes 60 µs on a virtual machine
  const std::lock_guard lock(mutex);
  std::string id(2 * sizeof(std::uint64_t), '\0');
  for (std::size_t at = 0; at < id.size(); at += sizeof(std::uint64_t))
    base::put_number(id.data() + at, std::uniform_int_distribution<std::uint64_t>()(source));
  return id;
}

void OrderedClient::begin_submit(Bytes command, Completion done) const {
  static_cast<node::Sequencer*>(sequencer_.get())->submit(std::move(command), std::move(done));
}

void OrderedClient::begin_query(std::string request, ReadOptions options, Completion done) const {
  static_cast<node::Sequencer*>(sequencer_.get())->query(std::move(request), options, std::move(done));
}

}  // namespace libraft
