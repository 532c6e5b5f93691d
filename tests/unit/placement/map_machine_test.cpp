#include "placement/map/map_machine.hpp"
#include "placement/map/map_codec.hpp"
#include "support/catch.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::placement {
namespace {

void add_host_at(StateMachine& machine, std::uint64_t host) {
  const std::vector<Command> commands{AddHost{{host}, "address " + std::to_string(host)}};
  const LogId id{{host}, {1}};
  ApplyBatch batch({AppliedCommand(id, encode_commands(commands))}, id, kPlacementVersion);
  machine.apply(batch);
}

struct MapSink final : SnapshotSink {
  std::error_code write(std::string_view more) override {
    bytes += more;
    return {};
  }
  std::string bytes;
};

}  // namespace

TEST_CASE("a replica of the placement that still runs beside its successor keeps its own map") {
  const auto shared = std::make_shared<SharedMap>([] {});
  const auto ending = map_machine(shared);
  add_host_at(*ending, 1);
  CHECK(shared->copy()->find(NodeId{1}) != nullptr);

  const auto successor = map_machine(shared);
  add_host_at(*ending, 2);
  CHECK(*shared->copy() == ClusterMap{});

  MapSink sink;
  REQUIRE(!ending->begin_snapshot()->save(sink, StopFlag()));
  const ClusterMap saved = decode_map(Bytes(sink.bytes)).value();
  CHECK(saved.find(NodeId{1}) != nullptr);
  CHECK(saved.find(NodeId{2}) != nullptr);
}

}  // namespace libraft::placement
