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
#include <string_view>
#include <vector>

namespace libraft::node {

/// Replies may differ between nodes, and so may this cache. Therefore it never decides about an execution.
///
/// The library acknowledges the replies of its own sessions, and holds commands back while too many are in flight. So
/// these replies stay until a release drops them, even beyond the limit. The others make room for them.
///
/// Invariant: `bytes_` is the charge of all sessions and replies.
class ReplyCache {
 public:
  explicit ReplyCache(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// It counts from the next reply on.
  void set_limit(std::size_t bytes_max) { bytes_max_ = bytes_max; }
  /// See ReplayRules::have_owners().
  void spare_awaited_replies() { spares_awaited_ = true; }
  [[nodiscard]] std::size_t limit() const { return bytes_max_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  /// Without `stores_digest`, only this cache knows the command, and its snapshots do not. So they equal those of a
  /// node that has read the reply from a snapshot without digests.
  void add(const protocol::Envelope& envelope, const Applied& result, bool stores_digest = false);
  /// Drops the result of an earlier execution. A reply can outlast its session, and its number may then run again.
  void erase(const protocol::Envelope& envelope);
  /// Drops the results up to `sequence` of a session of the library.
  void acknowledge(std::string_view key, std::uint64_t sequence);
  /// Drops the sessions of the library whose keys begin with `prefix`.
  void erase_all(std::string_view prefix);
  /// Returns true if the cache is half full, and erase_upto() would drop something.
  [[nodiscard]] bool is_burdened_upto(LogIndex index) const;
  /// Drops the sessions of the library that have had no result after `index`.
  void erase_upto(LogIndex index);
  /// Returns null if the result is not kept.
  [[nodiscard]] const Applied* find(const protocol::Envelope& envelope) const;
  /// Returns true if the kept result is known to be that of another command.
  [[nodiscard]] bool is_reused(const protocol::Envelope& envelope) const;

  void write(codec::Writer& out) const;
  /// May follow write(); see ReplayRules::have_digests().
  void write_digests(codec::Writer& out) const;
  /// Reads the rest of `in` into an empty cache. `in` has `size` bytes in all, and gets the errors.
  void read(codec::Reader& in, std::size_t size);

  /// Keeps a busy client from displacing the replies of the others. Its calls in flight come on top.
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
    [[nodiscard]] LogIndex last_use() const { return view().empty() ? LogIndex{} : view().back().result.index; }
  };

  using Sessions = RecentlyUsed<Replies>;

  [[nodiscard]] Sessions& sessions_of(std::string_view key) {
    return key.starts_with(protocol::kClientSession) ? of_users_ : of_library_;
  }
  [[nodiscard]] const Kept* kept_for(const protocol::Envelope& envelope) const;
  Replies& insert(std::string_view key, Kept kept);
  void drop_first(Replies& replies);
  /// Drops a reply of the session that was used least recently, and the session with its last one.
  void drop_oldest(Sessions& sessions);
  void shrink();

  std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  Sessions of_library_;
  Sessions of_users_;
  bool spares_awaited_ = false;
};

}  // namespace libraft::node
