#include "kv/map_state_machine.hpp"

#include <libraft/divergence.hpp>
#include <libraft/snapshot_scanner.hpp>

#include <stdexcept>
#include <string>
#include <utility>

#ifdef __GLIBC__
#include <malloc.h>
#endif

namespace kvserver {
namespace {

constexpr std::string_view kMagic = "kvserver-map";
constexpr std::string_view kFormatVersion = "1";
constexpr std::size_t kWordBytesMax = 64;
constexpr std::size_t kChunkBytes = 64u << 10;

using Pair = libraft::CopyOnWriteMap::Pair;

std::uint64_t hash_of(const Pair& pair) {
  return libraft::stable_hash(pair.value(), libraft::stable_hash(pair.key()));
}

class MapSnapshot final : public libraft::SnapshotTask {
 public:
  explicit MapSnapshot(libraft::CopyOnWriteMap::View pairs) : pairs_(std::move(pairs)) {}

  [[nodiscard]] std::error_code save(libraft::SnapshotSink& sink, const libraft::StopFlag& stop) override {
    std::string chunk(kMagic);
    chunk.append(" ").append(kFormatVersion).append(" ").append(std::to_string(pairs_.size())).append("\n");
    const auto flush = [&]() -> std::error_code {
      if (stop.requested()) return libraft::errc::cancelled;
      const std::error_code error = chunk.empty() ? std::error_code{} : sink.write(chunk);
      chunk.clear();
      return error;
    };
    const std::error_code error = pairs_.consume([&](const Pair& pair) {
      append(chunk, pair);
      return chunk.size() < kChunkBytes ? std::error_code{} : flush();
    });
    return error ? error : flush();
  }

 private:
  static void append(std::string& text, const Pair& pair) {
    text.append(std::to_string(pair.key().size())).append(" ").append(std::to_string(pair.value().size()));
    text.append(" ").append(pair.key()).append(" ").append(pair.value()).append("\n");
  }

  libraft::CopyOnWriteMap::View pairs_;
};

/// Reads the first line of a snapshot, and returns the number of pairs.
libraft::Result<std::uint64_t> read_header(libraft::SnapshotScanner& text) {
  const auto magic = text.word(' ', kWordBytesMax);
  if (!magic) return magic.error();
  if (*magic != kMagic) return libraft::errc::corrupt_data;
  const auto version = text.word(' ', kWordBytesMax);
  if (!version) return version.error();
  if (*version != kFormatVersion) return libraft::errc::unsupported_version;
  return text.number('\n');
}

libraft::Result<Pair> read_pair(libraft::SnapshotScanner& text) {
  const auto key_bytes = text.number(' ');
  if (!key_bytes) return key_bytes.error();
  const auto value_bytes = text.number(' ');
  if (!value_bytes) return value_bytes.error();
  // The sum below must not overflow.
  if (*key_bytes > text.remaining() || *value_bytes > text.remaining()) return libraft::errc::corrupt_data;
  const auto line = text.bytes(*key_bytes + 1 + *value_bytes + 1);
  if (!line) return line.error();
  const auto key_end = static_cast<std::size_t>(*key_bytes);
  if ((*line)[key_end] != ' ' || line->back() != '\n') return libraft::errc::corrupt_data;
  return Pair(line->substr(0, key_end), line->substr(key_end + 1, line->size() - key_end - 2));
}

}  // namespace

std::optional<std::string_view> value_in(std::string_view query_answer) {
  if (query_answer.empty()) return std::nullopt;
  return query_answer.substr(1);
}

void MapStateMachine::apply(libraft::ApplyBatch& batch) {
  for (libraft::AppliedCommand& command : batch) {
    const std::string_view reply = execute(command.command());
    // Other nodes may execute it, so this one would serve other data if it went on.
    if (reply.empty()) {
      throw std::runtime_error("entry " + std::to_string(command.id().index.value) +
                               " is not a command of this release. Upgrade this node, and keep its data");
    }
    command.reply(reply);
  }
}

std::string_view MapStateMachine::execute(std::string_view bytes) {
  const auto command = decode(bytes);
  if (!command) return {};
  if (const auto* change = std::get_if<SetCommand>(&*command)) {
    put({change->key, change->value});
    return kStoredReply;
  }
  if (const auto erased = pairs_.erase(std::get<DeleteCommand>(*command).key)) digest_ -= hash_of(*erased);
  return kDeletedReply;
}

void MapStateMachine::put(Pair pair) {
  digest_ += hash_of(pair);
  if (const auto replaced = pairs_.put(std::move(pair))) digest_ -= hash_of(*replaced);
}

std::unique_ptr<libraft::SnapshotTask> MapStateMachine::begin_snapshot() {
  return std::make_unique<MapSnapshot>(pairs_.capture());
}

std::error_code MapStateMachine::restore(libraft::SnapshotReader& snapshot) {
  clear();
  const std::error_code error = load(snapshot);
  if (error) clear();
  return error;
}

void MapStateMachine::clear() {
  pairs_.clear();
  digest_ = 0;
#ifdef __GLIBC__
  // glibc keeps freed memory in the arena of the thread that allocated it, where this thread may not reuse it.
  malloc_trim(0);
#endif
}

std::error_code MapStateMachine::load(libraft::SnapshotReader& snapshot) {
  libraft::SnapshotScanner text(snapshot);
  const auto count = read_header(text);
  if (!count) return count.error();
  std::string previous_key;
  for (std::uint64_t i = 0; i < *count; ++i) {
    auto pair = read_pair(text);
    if (!pair) return pair.error();
    if (i > 0 && pair->key() <= previous_key) return libraft::errc::corrupt_data;
    previous_key = pair->key();
    put(*std::move(pair));
  }
  if (text.remaining() != 0) return libraft::errc::corrupt_data;
  return {};
}

libraft::Result<libraft::Bytes> MapStateMachine::query(std::string_view key) {
  const auto value = find(key);
  if (!value) return libraft::Bytes();
  // The first byte distinguishes an empty value from a missing key.
  std::string answer;
  answer.reserve(value->size() + 1);
  answer.append("=").append(*value);
  return libraft::Bytes(std::move(answer));
}

}  // namespace kvserver
