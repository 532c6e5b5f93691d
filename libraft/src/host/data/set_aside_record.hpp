// The record of a replica that is set aside. docs/internals/formats.md has its grammar.
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::hosting {

struct SetAsideRecord {
  /// The record changes before each step that a crash could leave half done. SetAside::settle() goes on from there.
  enum class Step : std::uint8_t {
    stopped,     ///< the replica is still in its place; its copy may be incomplete
    copied,      ///< the copy is durable; the place may have any part of the replica
    kept,        ///< the place is free
    recovering,  ///< the place may have any part of a recovery from the copy, which has never run
    discarded,   ///< any part of the copy may be left; the name of the record says this
    recovered,   ///< never on the disk: the place has a whole recovery, and the record has yet to say so
  };

  GroupId group;
  Step step = Step::stopped;
  std::uint64_t sequence = 0;  ///< higher than that of each earlier record of the host
  Incarnation occupant = {};   ///< the replica in the place that the step is about
  Incarnation founder = {};    ///< of its history, or zero
  LogId last = {};             ///< the end of the part of the copy that has no gap
  bool is_forked = false;      ///< it may have entries that its group has not committed
  bool is_damaged = false;
  bool is_replayed = false;  ///< a second copy has been prepared for a backup, and any durable state follows that one
  bool has_state = false;    ///< it has a durable state that is ahead of its log
  std::string reason = {};

  friend bool operator==(const SetAsideRecord&, const SetAsideRecord&) = default;
};

[[nodiscard]] LIBRAFT_EXPORT std::string encode_record(const SetAsideRecord& record);
/// Returns nullopt if the bytes are damaged, or from a newer release.
[[nodiscard]] LIBRAFT_EXPORT std::optional<SetAsideRecord> decode_record(std::string_view bytes);

}  // namespace libraft::hosting
