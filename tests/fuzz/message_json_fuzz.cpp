// Sends any bytes as a body to http_transport(). The body is refused with a code and a reason, or it is a
// message that stays the same when it is written and read again.
//
// The first byte chooses the path of the request, or the request that the body answers.
#include <libraft/http/json.hpp>
#include <libraft/http/node_names.hpp>

#include "fuzz/fuzz.hpp"
#include "http_transport/message_json.hpp"
#include "unit/codec/samples.hpp"

namespace {

using namespace libraft::readable;
using libraft::fuzz::require;
using Outcome = std::expected<WireMessage, MessageRefused>;

const NodeNames& names() {
  static NodeNames all;
  for (const char* name : {"node-1", "node-2"}) all.add(node_id_of(name), name);
  return all;
}

std::vector<libraft::Message> samples() {
  std::vector<libraft::Message> all = libraft::test::sample_messages();
  const libraft::Entry entry{{{7}, {2}},
                             libraft::EntryKind::configuration,
                             libraft::Bytes(libraft::test::encoded(libraft::test::sample_configuration()))};
  for (libraft::MessageBody body :
       {libraft::MessageBody(libraft::ReadIndex{{9}, 7}),
        libraft::MessageBody(libraft::ReadIndexReply{{9}, 7, true, {5}}),
        libraft::MessageBody(libraft::AppendEntries{{5}, {}, libraft::Entries({entry}), {}, 0})}) {
    all.push_back({libraft::test::sample_route(), std::move(body)});
  }
  return all;
}

std::vector<libraft::Message> requests() {
  std::vector<libraft::Message> found;
  for (libraft::Message& message : samples()) {
    if (libraft::is_request(message.body)) found.push_back(std::move(message));
  }
  return found;
}

Outcome read(std::size_t place, std::string_view body) {
  static const std::vector<libraft::Message> asked = requests();
  const auto& request = asked[place / 2 % asked.size()].body;
  return place % 2 == 0 ? read_request(path_of(request), body) : read_reply(request, body);
}

void check(std::size_t place, std::string_view body) {
  const Outcome first = read(place, body);
  if (!first) {
    require(!first.error().word.empty() && !first.error().sentence.empty(), "a refusal says why");
    require(json::is_valid_utf8(first.error().sentence), "a refusal is text");
    return;
  }
  const auto& wire = *first;
  const auto written = write_message(wire, names());
  require(written.has_value(), "what was read can be written");
  const Outcome second = read(place, *written);
  require(second.has_value(), "what was written can be read");
  require(*second == wire, "a message that is written and read is the same");
}

}  // namespace

std::vector<std::string> libraft::fuzz::seeds() {
  std::vector<std::string> all;
  const std::vector<libraft::Message> asked = requests();
  for (libraft::Message& message : samples()) {
    message.route.from = node_id_of("node-1");
    for (std::size_t i = 0; i < asked.size(); ++i) {
      const std::size_t index = asked[i].body.index();
      if (message.body.index() != index && message.body.index() != index + 1) continue;
      WireMessage wire;
      wire.message = message;
      wire.request_id = 42;
      wire.display_name = "n1";
      wire.client_url = "http://localhost:8081";
      wire.introductions = {{"node-2", "n2", "http://localhost:8082"}};
      const char place = static_cast<char>(2 * i + (message.body.index() - index));
      if (auto body = write_message(wire, names())) all.push_back(std::string(1, place) + *body);
    }
  }
  return all;
}

int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  libraft::fuzz::Choices choices(data, size);
  const std::size_t place = choices.byte();
  check(place, choices.rest());
  return 0;
}
