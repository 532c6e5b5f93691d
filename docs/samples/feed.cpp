// A reader of the feed that keeps a copy of a state, and starts again from a backup when it has fallen behind.
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/transport/local_transport.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>

struct Journal final : libraft::StateMachine {
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) text += command.command();
  }
  libraft::Result<libraft::Bytes> query(std::string_view) override { return libraft::Bytes(text); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(text));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    text = libraft::read_all(snapshot, 1u << 30).value().view();
    return {};
  }
  std::string text;
};

// sample: copy
struct Copy {
  std::string text;
  libraft::LogIndex next{1};  // a real reader stores both atomically
};

std::error_code follow(libraft::RaftNode& node, Copy& copy) {
  const auto batch = node.read_commands(copy.next);
  if (!batch) return batch.error();
  for (const libraft::CommittedCommand& each : batch->commands) copy.text += each.command.view();
  copy.next = batch->next;
  return node.hold_log(copy.next);
}
// end of sample

// sample: query
Copy copy_by_query(libraft::RaftNode& node) {
  const libraft::Applied state = node.query("everything").value();
  return {std::string(state.reply.view()), next(state.index)};
}
// end of sample

Copy copy_from_backup(const std::string& path) {
  const libraft::Identity scratch{.cluster = {99}, .node = {1}, .incarnation = {1}};
  auto storage = libraft::memory_storage();
  const auto info =
      libraft::restore_backup(*libraft::open_backup(path).value(), *storage, {scratch, "scratch"}).value();
  libraft::NodeSetup setup{.id = scratch.node, .members = {{scratch.node, "scratch"}}};
  setup.adjust = [&](libraft::NodeOptions& options) { options.cluster = scratch.cluster; };
  setup.make_storage = [&] { return std::move(storage); };
  setup.make_transport = [&] { return libraft::LocalNetwork().endpoint(scratch.node); };
  const auto node = libraft::start_node(setup, std::make_unique<Journal>()).value();
  const auto state = node->query("everything", {.consistency = libraft::Consistency::local});
  return {std::string(state.value().reply.view()), next(info.snapshot.last.index)};
}

void save_backup(libraft::RaftNode& node, const std::string& path) {
  libraft::Backup backup = node.backup().value();
  std::ofstream file(path, std::ios::binary);
  std::string block(4096, '\0');
  while (const std::size_t count = backup.read(block).value()) file << block.substr(0, count);
}

bool serve(const std::string& folder) {
  libraft::NodeSetup setup{.id = {1}, .folder = folder + "/node", .members = {{{1}, "127.0.0.1:0"}}};
  setup.adjust = [](libraft::NodeOptions& options) {
    options.core.trailing_entries = 0;
    options.core.held_bytes_max = 1;  // so that the late reader below loses its entries
  };
  const auto node = libraft::start_node(setup, std::make_unique<Journal>()).value();
  if (!node->submit("a")) return false;
  save_backup(*node, folder + "/backup");
  Copy late;
  if (follow(*node, late) != libraft::errc::compacted) return false;

  Copy restored = copy_from_backup(folder + "/backup");
  Copy queried = copy_by_query(*node);
  if (!node->submit("b") || follow(*node, restored) || follow(*node, queried)) return false;
  return restored.text == "ab" && queried.text == "ab";
}

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "libraft-sample-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) return EXIT_FAILURE;
  const bool is_right = serve(folder);
  std::filesystem::remove_all(folder);
  return is_right ? EXIT_SUCCESS : EXIT_FAILURE;
}
