// The map reads what all releases have stored.
#include "placement/map/map_codec.hpp"
#include "support/catch.hpp"
#include "support/hex.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace libraft::placement {
namespace {

Bytes bytes_of(const std::string& digits) {
  std::string bytes;
  for (std::size_t at = 0; at < digits.size(); at += 2)
    bytes += static_cast<char>(std::stoi(digits.substr(at, 2), nullptr, 16));
  return Bytes(std::move(bytes));
}

}  // namespace

TEST_CASE("the map reads each format of its snapshots, and writes the last one as release 0.13.0 does") {
  // Release 0.13.0 has written these after each command. Each of them needs the next format.
  const std::vector<std::pair<Command, std::string>> history{
      {ReportGroup{{5}, {{{1}, "a"}}, {}, {7}, {9}, {}},
       "010000010101016100000000000001050301000902070000000000000000000000000000000101000000"},
      {ReplaceGroup{{5}, {7}, {8}, {1}},
       "0200000101010161000000000000010505010000030800000000000000000000000000000001010000000000000000000000"
       "0000010700000000000000"},
      {ReportSize{{5}, 300},
       "0300000101010161000000000000010505010000030800000000000000000000000000000001010000000000000000000000"
       "000001070000000000000000000000000000ac0200000000"},
      {ReportBranch{{5}, {8}, {{7}, {{9}, {2}}}},
       "0400000101010161000000000000010505010000030800000000000000000000000000000001010000000000000000000000"
       "000001070000000000000000000000000000ac020000000007000000000000000902"},
      {ReportLoading{{1}, true},
       "0500000101010161000000000000010505010000030800000000000000000000000000000001010000000000000000000000"
       "000001070000000000000000000000000000ac020000000007000000000000000902010000"},
  };
  ClusterMap map;
  LogIndex at{1};
  map.apply(AddHost{{1}, "a"}, at);
  for (const auto& [command, snapshot] : history) {
    map.apply(command, at = next(at));
    CAPTURE(snapshot);
    CHECK(decode_map(bytes_of(snapshot)).value() == map);
    CHECK(encode_map(map).view().front() == 5);
  }
  CHECK(test::hex(encode_map(map).view()) == history.back().second);
}

TEST_CASE("a group that grows back keeps its number of voters, but not in entries before version 2") {
  const std::uint32_t version = GENERATE(1u, 2u);
  ClusterMap map;
  map.apply(ReportGroup{{5}, {{{1}, "a"}}, {}, {7}, {9}, {}}, {1});
  for (const NodeId host : {NodeId{2}, NodeId{3}}) map.apply(AddHost{host, "b"}, {host.value});
  map.apply(SetFactor{{5}, 3}, {4});
  const Command report = ReportGroup{{5}, {{{1}, "a"}, {{2}, "b"}}, {}, {7}, {10}, {}};
  map.apply({&report, 1}, {5}, version);
  CHECK(map.find(GroupId{5})->factor == (version == 1 ? 2 : 3));
}

}  // namespace libraft::placement
