// kvserver --recover, --restore, --give-way and --resume: change the cluster of a node that does not run.
#include "data_folder.hpp"
#include "server.hpp"

#include <libraft/http/typed_input.hpp>
#include <libraft/storage/open_backup.hpp>

#include <fmt/format.h>

#include <iostream>

namespace kvserver {
namespace {

using libraft::http::printable;

int refuse(const std::string& sentence) {
  return report({kExitData, sentence});
}

int print_next_steps(const Config& config, const std::string& result) {
  fmt::print(
      "Done. {}.\nThe new cluster continues far above the indexes and terms of the old one.\n"
      "Set KV_CLUSTER_STATE=existing on all nodes, and start this one. Then start the others with empty\n"
      "folders, without PEERS and PEER_IDS, and with KV_JOIN={}.\n",
      printable(result), config.self.raft_url);
  return 0;
}

bool is_typed(std::string_view word) {
  fmt::print("Type '{}' to continue: ", word);
  std::fflush(stdout);
  std::string answer;
  return std::getline(std::cin, answer) && answer == word;
}

bool is_confirmed(const libraft::Survivor& survivor) {
  fmt::print(
      "The log of this node ends with entry {} of term {}{}. The cluster had {} voter{}.\n"
      "This node becomes the only member of a new cluster. Writes that it has not received are lost.\n"
      "Continue only if the cluster cannot return, all nodes are stopped, and no other survivor has\n"
      "a log with a later term, or with more entries of the same term.\n",
      survivor.last.index.value, survivor.last.term.value,
      survivor.loss.last == libraft::LogId{} ? "" : ", as far as it is intact", survivor.voters,
      survivor.voters == 1 ? "" : "s");
  return is_typed("recover");
}

int recover(libraft::DataFolder& data, const Config& config) {
  const auto survivor = data.inspect();
  if (!survivor) return refuse(data.problem().sentence);
  fmt::print("{}", libraft::describe_losses(*survivor));
  if (survivor->last == libraft::LogId{}) {
    return refuse(config.folder().string() + " has no intact snapshot or first entry. Use another node or a backup.");
  }
  if (!is_confirmed(*survivor)) return refuse("nothing was changed.");

  const auto kept = data.recover(config.addresses().address_of(config.self));
  if (!kept) return refuse(data.problem().sentence);
  return print_next_steps(config, "The old data are in " + kept->string());
}

int restore(libraft::DataFolder& data, const Config& config, const std::string& backup) {
  const libraft::Peer self{node_id_of(config.self.name), config.addresses().address_of(config.self)};
  const auto restored = data.restore(backup, cluster_id_of(config.cluster), self);
  if (!restored) return refuse(data.problem().sentence);
  return print_next_steps(config, fmt::format("{} has everything up to entry {}", config.folder().string(),
                                              restored->snapshot.last.index.value));
}

}  // namespace

int change_cluster(Config config, char command, const std::string& backup) {
  if (command == 'b' && config.tls && config.peers.empty() && config.self.name != config.node_id) {
    return report({kExitConfig, fmt::format("this node would be called {}, not {} as in its certificate. Set PEERS and "
                                            "PEER_IDS as in the old cluster.",
                                            config.self.name, config.node_id)});
  }
  // A wrong path must not leave a new folder behind. The writer of a pipe would take this look for the only reader.
  std::error_code error;
  if (command == 'b' && !std::filesystem::is_fifo(path_of(backup), error)) error = libraft::open_backup(backup).error();
  if (error) return refuse(fmt::format("{}: {}.", backup, error.message()));
  const auto names = std::make_shared<NodeNames>();
  libraft::DataFolder data = data_folder_of(config, names);
  std::string notice;
  if (const auto refused = open_data(data, config, *names, notice)) return refuse(refused->sentence);
  if (!notice.empty()) fmt::print("Note: {}.\n", printable(notice));
  if (command == 'r' || command == 'b') return command == 'r' ? recover(data, config) : restore(data, config, backup);
  if (command == 'u') return data.resume() ? refuse(data.problem().sentence) : 0;
  auto kept = data.give_way();
  if (kept.error() == libraft::errc::cancelled) {
    fmt::print("{}\n", printable(data.problem().sentence));
    if (!is_typed("give way")) return refuse("nothing was changed.");
    kept = data.force_give_way();
  }
  if (!kept) return refuse(data.problem().sentence);
  fmt::print("Done. The old data are in {}. Start this node.\n", printable(kept->string()));
  return 0;
}

}  // namespace kvserver
