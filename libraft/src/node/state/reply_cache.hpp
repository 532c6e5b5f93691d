// ReplyCache: the first results of submitted commands, for their repeats.
#pragma once

#include "codec/reader.hpp"
#include "codec/writer.hpp"
#include "node/state/recently_used.hpp"
#include "protocol/envelope.hpp"

#include <libraft/components.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace libraft::node {

/// Replies may differ between nodes, and so may this cache. Therefore it never decides about an execution.
///
/// Invariant: `bytes_` is the charge of all sessions and replies, and at most `bytes_max_` between calls.
class ReplyCache {
 public:
  explicit ReplyCache(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Without `stores_digest`, only this cache knows the command, and its snapshots do not. So they equal those of a
  /// node that has read the reply from a snapshot without digests.
  void add(const protocol::Envelope& envelope, const Applied& result, bool stores_digest = false);
  /// Drops the result of an earlier execution. A reply can outlast its session, and its number may then run again.
  void erase(const protocol::Envelope& envelope);
  /// Returns null if the result is not kept.
  [[nodiscard]] const Applied* find(const protocol::Envelope& envelope) const;
  /// Returns true if the kept result is known to be that of another command.
  [[nodiscard]] bool is_reused(const protocol::Envelope& envelope) const;

  void write(codec::Writer& out) const;
  /// May follow write(), from kSessionMaintenanceClusterVersion on.
  void write_digests(codec::Writer& out) const;
  /// Reads the rest of `in` into an empty cache. `in` has `size` bytes in all, and gets the errors.
  void read(codec::Reader& in, std::size_t size);

  /// Keeps a busy client from displacing the replies of the others.
  static constexpr std::size_t kRepliesOfClientMax = 128;

 private:
  struct Kept {
    std::uint64_t sequence = 0;
    Applied result;
    std::uint64_t digest = 0;  ///< of the command of a client; zero if it is unknown
    bool stores_digest = true;
  };
  /// A queue, ascending by sequence number. It needs less memory than a std::deque.
  struct Replies {
    std::vector<Kept> slots;
    std::size_t dropped = 0;

    [[nodiscard]] std::span<const Kept> view() const { return std::span(slots).subspan(dropped); }
  };

  [[nodiscard]] const Kept* kept_for(const protocol::Envelope& envelope) const;
  Replies& insert(std::string_view key, Kept kept);
  void drop_first(Replies& replies);
  void shrink();

  std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  RecentlyUsed<Replies> sessions_;
};

}  // namespace libraft::node
