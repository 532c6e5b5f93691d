#include "map_service.hpp"

#include <libraft/divergence.hpp>
#include <libraft/error.hpp>

#include <cstdint>
#include <limits>
#include <optional>

namespace raft_sim {
namespace {

using libraft::Bytes;
using libraft::testkit::KeyValueChange;
using libraft::testkit::KeyValueLanguage;
using libraft::testkit::Random;

KeyValueChange change_of(std::string_view command) {
  const std::size_t end = command.find('=');
  if (end == std::string_view::npos) return {std::string(command), std::nullopt};
  return {std::string(command.substr(0, end)), std::string(command.substr(end + 1))};
}

std::string draw_key(Random& random) {
  return "k" + std::to_string(random.log_between(1, 64));  // some keys are hot
}

Bytes draw_command(Random& random, std::uint64_t number) {
  const std::string key = draw_key(random);
  if (random.chance(150000)) return Bytes(key);
  // Long values repeat their number, so that a mixture of two values is noticed.
  const std::string piece = "v" + std::to_string(number);
  std::string value = piece;
  if (random.chance(50000)) {
    const std::size_t size = value.size() + random.log_between(1, 700);
    while (value.size() < size) value += "." + piece;
    value.resize(size);
  }
  return Bytes(key + "=" + value);
}

/// Describes the replies without using the state machine.
KeyValueLanguage map_language() {
  KeyValueLanguage language;
  language.change_of = change_of;
  language.reply_to = [](const KeyValueChange& change, const std::string*) {
    return Bytes(change.value ? "stored" : "removed");
  };
  language.key_of = [](std::string_view query) { return std::string(query); };
  language.answer_to = [](const std::string* value) -> libraft::Result<Bytes> {
    return value == nullptr ? Bytes() : Bytes("=" + *value);
  };
  return language;
}

}  // namespace

void MapMachine::apply(libraft::ApplyBatch& batch) {
  for (libraft::AppliedCommand& command : batch) {
    KeyValueChange change = change_of(command.command());
    command.reply(std::string(change.value ? "stored" : "removed"));
    if (change.value) {
      values_.insert_or_assign(std::move(change.key), *std::move(change.value));
    } else {
      values_.erase(change.key);
    }
  }
}

std::unique_ptr<libraft::SnapshotTask> MapMachine::begin_snapshot() {
  std::string text;
  for (const auto& [key, value] : values_) text += key + "=" + value + "\n";
  return libraft::snapshot_of(Bytes(std::move(text)));
}

std::error_code MapMachine::restore(libraft::SnapshotReader& snapshot) {
  const auto text = libraft::read_all(snapshot, std::numeric_limits<std::size_t>::max());
  if (!text) return text.error();
  values_.clear();
  for (std::string_view rest = text->view(); !rest.empty();) {
    const std::size_t end = rest.find('\n');
    KeyValueChange line = change_of(rest.substr(0, end));
    if (end == std::string_view::npos || !line.value) return libraft::errc::corrupt_data;
    values_.emplace(std::move(line.key), *std::move(line.value));
    rest.remove_prefix(end + 1);
  }
  return {};
}

libraft::Result<Bytes> MapMachine::query(std::string_view key) {
  const auto at = values_.find(key);
  return at == values_.end() ? Bytes() : Bytes("=" + at->second);
}

std::optional<std::uint64_t> MapMachine::replica_digest() {
  std::uint64_t digest = 0;
  for (const auto& [key, value] : values_) digest = libraft::stable_hash(value, libraft::stable_hash(key, digest));
  return digest;
}

libraft::testkit::Service map_service() {
  libraft::testkit::Service service;
  service.machine = [] { return std::make_unique<MapMachine>(); };
  service.command = draw_command;
  service.query = draw_key;
  service.key_value = map_language();
  service.state_machine_version = 2;  // the map does not need versions, but the checks do
  service.uses_submit = true;
  service.handles_disk_errors = true;
  service.stamps_commands = libraft::testkit::Stamps::sometimes;
  service.bounds_waivers = true;
  return service;
}

}  // namespace raft_sim
