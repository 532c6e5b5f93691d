#include "run/faults/strikes.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <array>
#include <iterator>
#include <map>

namespace libraft::testkit {
namespace {

/// The links between the nodes in the group and all other nodes, in both directions.
Links between(const std::vector<NodeId>& ids, std::uint64_t group) {
  Links links;
  const auto is_in = [&](NodeId id) { return (group >> (id.value - 1) & 1) != 0; };
  for (const NodeId from : ids) {
    for (const NodeId to : ids) {
      if (is_in(from) != is_in(to)) links.emplace_back(from, to);
    }
  }
  return links;
}

/// The links that do not belong to the ring. In a ring of five nodes, each node sees a different majority. Three nodes
/// form a chain.
Links beside_ring(const std::vector<NodeId>& ids) {
  Links links;
  const std::size_t count = ids.size();
  for (std::size_t a = 0; a < count; ++a) {
    for (std::size_t b = 0; b < count; ++b) {
      const std::size_t distance = a > b ? a - b : b - a;
      const bool are_neighbours = distance <= 1 || (count > 3 && distance == count - 1);
      if (!are_neighbours) links.emplace_back(ids[a], ids[b]);
    }
  }
  return links;
}

}  // namespace

Links to_or_from(const std::vector<NodeId>& ids, NodeId node, bool is_incoming) {
  Links links;
  for (const NodeId other : ids) {
    if (other == node) continue;
    links.emplace_back(is_incoming ? std::pair(other, node) : std::pair(node, other));
  }
  return links;
}

Links links_cut_by(Fault fault, const std::vector<NodeId>& ids, const Target& target) {
  if (fault == Fault::partition)
    return between(ids, target.group != 0 ? target.group : std::uint64_t{1} << (target.node.value - 1));
  if (fault == Fault::one_way) return to_or_from(ids, target.node, target.is_incoming);
  if (fault == Fault::partial) return {{target.node, target.other}, {target.other, target.node}};
  return fault == Fault::ring ? beside_ring(ids) : Links{};
}

LinkFaults slowed(LinkFaults usual) {
  usual.delay_min = usual.delay_max * 10;
  usual.delay_max *= 50;
  return usual;
}

Corruption flipped_bit(const std::string& path, std::string_view contents, std::uint64_t at, Random& random) {
  const auto byte = static_cast<unsigned char>(contents[at]) ^ (1u << random.below(8));
  return {Corruption::Kind::overwrite, path, at, std::string(1, static_cast<char>(byte))};
}

Corruption zeros_at(const std::string& path, std::string_view contents, std::uint64_t at, std::uint64_t bytes) {
  return {Corruption::Kind::overwrite, path, at,
          std::string(std::min<std::uint64_t>(bytes, contents.size() - at), '\0')};
}

std::string kind_of_file(const std::string& path) {
  return path.substr(path.find_last_of("./") + 1);
}

std::vector<Corruption> draw_rot(const FaultFileSystem& disk, const std::vector<std::string>& files, bool is_host,
                                 Random& random) {
  std::map<std::string, std::vector<std::string>> kinds;
  for (const std::string& path : files) {
    if (!disk.contents(path)->empty()) kinds[kind_of_file(path)].push_back(path);
  }
  if (kinds.empty()) return {};
  const auto has_fewer = [](const auto& a, const auto& b) { return a.second.size() < b.second.size(); };
  const auto kind = random.chance(400000)
                        ? std::max_element(kinds.begin(), kinds.end(), has_fewer)
                        : std::next(kinds.begin(), static_cast<std::ptrdiff_t>(random.below(kinds.size())));
  const std::vector<std::string>& paths = kind->second;
  const std::string& path = random.chance(400000) ? paths.back() : paths[random.below(paths.size())];
  const std::string contents = *disk.contents(path);
  const std::uint64_t used = contents.find_last_not_of('\0') + 1;
  if (is_host && random.chance(450000)) {
    constexpr std::array kLosses{Corruption::Kind::bad_sector, Corruption::Kind::cut, Corruption::Kind::removal};
    const Corruption::Kind loss = kLosses[random.below(kLosses.size())];
    return {{loss, path, random.below(used != 0 ? used : contents.size())}};
  }
  std::vector<Corruption> corruptions;
  for (std::uint64_t places = random.between(1, 3); places > 0; --places) {
    const std::uint64_t at = random.below(used != 0 && random.chance(800000) ? used : contents.size());
    const std::uint64_t page = random.chance(500000) ? 512 : 4096;
    corruptions.push_back(random.chance(600000) ? flipped_bit(path, contents, at, random)
                                                : zeros_at(path, contents, at - at % page, page));
  }
  return corruptions;
}

std::optional<Corruption> draw_garbling(SimulatedDisk& disk, bool is_harmless, Random& random) {
  const std::vector<DiskRange>& sectors = disk.interrupted_sectors();
  if (sectors.empty()) return std::nullopt;
  const DiskRange& sector = random.chance(500000) ? sectors.front() : sectors[random.below(sectors.size())];
  const auto contents = disk.files().contents(sector.path);
  if (!contents || sector.offset >= contents->size()) return std::nullopt;
  const std::uint64_t bytes = is_harmless && random.chance(500000) ? disk.files().block_bytes("/") : sector.size;
  Corruption garbled = zeros_at(sector.path, *contents, sector.offset - sector.offset % bytes, bytes);
  garbled.is_harmless = is_harmless;
  if (random.chance(800000)) {
    for (char& byte : garbled.bytes) byte = static_cast<char>(random.draw());
  }
  return garbled;
}

void strike_state_disk(Fault fault, SimulatedDisk& disk, Random& random) {
  if (fault == Fault::state_no_space) return disk.fill(random.log_between(1, 8u << 10) - 1);
  constexpr std::array kCalls{FileCall::write_at, FileCall::write_at,       FileCall::sync,    FileCall::sync,
                              FileCall::open,     FileCall::rename,         FileCall::read_at, FileCall::remove,
                              FileCall::list,     FileCall::sync_directory, FileCall::size};
  const FileCall call = kCalls[random.below(kCalls.size())];
  disk.fail_next(call, errc::io_error, random.log_between(1, 8) - 1);
}

}  // namespace libraft::testkit
