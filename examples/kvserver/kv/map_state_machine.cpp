#include "kv/map_state_machine.hpp"

#include <libraft/divergence.hpp>

#include <limits>
#include <stdexcept>
#include <vector>

namespace kvserver {
namespace {

constexpr std::string_view kMagic = "kvserver-map";
constexpr std::string_view kFormatVersion = "1";
constexpr std::size_t kChunkBytes = 64u << 10;

using Pair = std::pair<std::string, std::string>;

std::uint64_t hash_of(const Pair& pair) {
  return libraft::stable_hash(pair.second, libraft::stable_hash(pair.first));
}

// Shares the immutable pairs with the state machine.
class MapSnapshot final : public libraft::SnapshotTask {
 public:
  explicit MapSnapshot(std::vector<std::shared_ptr<const Pair>> pairs) : pairs_(std::move(pairs)) {}

  [[nodiscard]] std::error_code save(libraft::SnapshotSink& sink, const libraft::StopFlag& stop) override {
    std::string chunk;
    chunk.append(kMagic)
        .append(" ")
        .append(kFormatVersion)
        .append(" ")
        .append(std::to_string(pairs_.size()))
        .append("\n");
    for (const auto& pair : pairs_) {
      append(chunk, *pair);
      if (chunk.size() < kChunkBytes) continue;
      if (stop.requested()) return libraft::errc::cancelled;
      if (const std::error_code failed = sink.write(chunk)) return failed;
      chunk.clear();
    }
    if (stop.requested()) return libraft::errc::cancelled;
    return chunk.empty() ? std::error_code{} : sink.write(chunk);
  }

 private:
  static void append(std::string& text, const Pair& pair) {
    text.append(std::to_string(pair.first.size())).append(" ").append(std::to_string(pair.second.size()));
    text.append(" ").append(pair.first).append(" ").append(pair.second).append("\n");
  }

  std::vector<std::shared_ptr<const Pair>> pairs_;
};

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
    command.reply(std::string(reply));
  }
}

std::string_view MapStateMachine::execute(std::string_view bytes) {
  const auto command = decode(bytes);
  if (!command) return {};
  if (const auto* change = std::get_if<SetCommand>(&*command)) {
    set(change->key, change->value);
    return kStoredReply;
  }
  if (const auto node = pairs_.extract(std::get<DeleteCommand>(*command).key)) digest_ -= hash_of(*node.mapped());
  return kDeletedReply;
}

void MapStateMachine::set(std::string_view key, std::string_view value) {
  // Copies the key and the value, because a view would keep the whole message in memory.
  auto pair = std::make_shared<const Pair>(key, value);
  digest_ += hash_of(*pair);
  const auto at = pairs_.lower_bound(key);
  if (at == pairs_.end() || at->first != key) {
    const std::string_view own_key = pair->first;
    pairs_.emplace_hint(at, own_key, std::move(pair));
    return;
  }
  // The key of the map must refer to the new pair.
  auto node = pairs_.extract(at);
  digest_ -= hash_of(*node.mapped());
  node.key() = pair->first;
  node.mapped() = std::move(pair);
  pairs_.insert(std::move(node));
}

std::unique_ptr<libraft::SnapshotTask> MapStateMachine::begin_snapshot() {
  std::vector<std::shared_ptr<const Pair>> pairs;
  pairs.reserve(pairs_.size());
  for (const auto& [key, pair] : pairs_) pairs.push_back(pair);
  return std::make_unique<MapSnapshot>(std::move(pairs));
}

std::error_code MapStateMachine::restore(libraft::SnapshotReader& snapshot) {
  const auto text = libraft::read_all(snapshot, std::numeric_limits<std::size_t>::max());
  return text ? restore_text(text->view()) : text.error();
}

std::error_code MapStateMachine::restore_text(std::string_view text) {
  FieldReader fields(text);
  if (fields.word(' ') != kMagic) return libraft::errc::corrupt_data;
  if (fields.word(' ') != kFormatVersion) return libraft::errc::unsupported_version;
  const auto count = fields.number('\n');
  if (!count) return libraft::errc::corrupt_data;
  Pairs restored;
  for (std::size_t i = 0; i < *count; ++i) {
    const auto line = fields.pair();
    if (!line || !fields.skip('\n')) return libraft::errc::corrupt_data;
    if (!restored.empty() && line->key <= restored.rbegin()->first) return libraft::errc::corrupt_data;
    auto pair = std::make_shared<const Pair>(line->key, line->value);
    const std::string_view own_key = pair->first;
    restored.emplace_hint(restored.end(), own_key, std::move(pair));
  }
  if (!fields.at_end()) return libraft::errc::corrupt_data;
  pairs_ = std::move(restored);
  digest_ = 0;
  for (const auto& [key, pair] : pairs_) digest_ += hash_of(*pair);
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

std::optional<std::string_view> MapStateMachine::find(std::string_view key) const {
  const auto at = pairs_.find(key);
  if (at == pairs_.end()) return std::nullopt;
  return at->second->second;
}

}  // namespace kvserver
