// What a fault does to links and disks, in runs of nodes and of hosts alike.
#pragma once

#include "run/plan.hpp"
#include "simulation/corruption.hpp"
#include "simulation/simulated_disk.hpp"

#include <cstdint>
#include <libraft/testkit/simulate.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {

using Links = std::vector<std::pair<NodeId, NodeId>>;

[[nodiscard]] Links to_or_from(const std::vector<NodeId>& ids, NodeId node, bool is_incoming);
/// Returns the links that a partition of any kind cuts: none for another fault. `target` has no zero for a node.
[[nodiscard]] Links links_cut_by(Fault fault, const std::vector<NodeId>& ids, const Target& target);
[[nodiscard]] LinkFaults slowed(LinkFaults usual);

/// Returns the extension of the file, or its name if it has none.
[[nodiscard]] std::string kind_of_file(const std::string& path);
[[nodiscard]] Corruption flipped_bit(const std::string& path, std::string_view contents, std::uint64_t at,
                                     Random& random);
[[nodiscard]] Corruption zeros_at(const std::string& path, std::string_view contents, std::uint64_t at,
                                  std::uint64_t bytes);
/// Damages up to three places of one of these files. Each kind of file is equally likely, however many segments a log
/// has. A host can also lose a sector, the end of the file, or all of it.
[[nodiscard]] std::vector<Corruption> draw_rot(const FaultFileSystem& disk, const std::vector<std::string>& files,
                                               bool is_host, Random& random);
/// Garbles a sector that was being written at the last crash. With `is_harmless`, it may be its whole block.
[[nodiscard]] std::optional<Corruption> draw_garbling(SimulatedDisk& disk, bool is_harmless, Random& random);
/// Causes one of the faults for which strikes_state_disk() holds.
void strike_state_disk(Fault fault, SimulatedDisk& disk, Random& random);

/// Lets a run strike the disk of a state.
/// Service::machine becomes a durable state machine that stores snapshots of itself. The seed decides whether it has a
/// DurableState, and how it is captured.
[[nodiscard]] Service with_stored_state(Service service, std::uint64_t seed);

}  // namespace libraft::testkit
