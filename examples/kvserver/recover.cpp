// kvserver --recover and --restore: make a new cluster from the data of this node, or from a backup.
#include "data_folder.hpp"
#include "server.hpp"

#include <libraft/http/typed_input.hpp>
#include <libraft/storage/open_backup.hpp>

#include <fmt/format.h>

#include <iostream>

namespace kvserver {
namespace {

using libraft::readable::printable;

int refuse(const std::string& sentence) {
  return report({kExitData, sentence});
}

void print_next_steps(const Config& config) {
  fmt::print(
      "The new cluster continues far above the indexes and terms of the old one.\n"
      "Set KV_CLUSTER_STATE=existing on all nodes, and start this one. Then start the others with empty\n"
      "folders, without PEERS and PEER_IDS, and with KV_JOIN={}.\n",
      config.self.raft_url);
}

bool is_confirmed(const libraft::Survivor& survivor) {
  fmt::print(
      "The log of this node ends with entry {} of term {}{}. The cluster had {} voter{}.\n"
      "This node becomes the only member of a new cluster. Writes that it has not received are lost.\n"
      "Continue only if the cluster cannot return, all nodes are stopped, and no other survivor has\n"
      "a log with a later term, or with more entries of the same term.\n"
      "Type 'recover' to continue: ",
      survivor.last.index.value, survivor.last.term.value,
      survivor.loss.last == libraft::LogId{} ? "" : ", as far as it is intact", survivor.voters,
      survivor.voters == 1 ? "" : "s");
  std::fflush(stdout);
  std::string answer;
  return std::getline(std::cin, answer) && answer == "recover";
}

}  // namespace

int recover(Config config) {
  const auto names = std::make_shared<NodeNames>();
  libraft::DataFolder data = data_folder_of(config, names);
  std::string notice;
  if (const auto refused = open_data(data, config, *names, notice)) return refuse(refused->sentence);
  if (!notice.empty()) fmt::print("Note: {}.\n", printable(notice));
  const auto survivor = data.inspect();
  if (!survivor) return refuse(data.problem().sentence);
  fmt::print("{}", libraft::describe_losses(*survivor));
  if (survivor->last == libraft::LogId{}) {
    return refuse(config.folder().string() + " has no intact snapshot or first entry. Use another node or a backup.");
  }
  if (!is_confirmed(*survivor)) return refuse("nothing was changed.");

  const auto kept = data.recover(config.addresses().address_of(config.self));
  if (!kept) return refuse(data.problem().sentence);
  fmt::print("Done. The old data are in {}.\n", printable(kept->string()));
  print_next_steps(config);
  return 0;
}

int restore(Config config, const std::string& backup) {
  if (config.tls && config.peers.empty() && config.self.name != config.node_id) {
    return report({kExitConfig, fmt::format("this node would be called {}, not {} as in its certificate. Set PEERS and "
                                            "PEER_IDS as in the old cluster.",
                                            config.self.name, config.node_id)});
  }
  // A wrong path must not leave a new folder behind. The writer of a pipe would take this look for the only reader.
  std::error_code error;
  if (!std::filesystem::is_fifo(path_of(backup), error)) error = libraft::open_backup(backup).error();
  if (error) return refuse(fmt::format("{}: {}.", backup, error.message()));
  const auto names = std::make_shared<NodeNames>();
  libraft::DataFolder data = data_folder_of(config, names);
  std::string notice;
  if (const auto refused = open_data(data, config, *names, notice)) return refuse(refused->sentence);

  const libraft::Peer self{node_id_of(config.self.name), config.addresses().address_of(config.self)};
  const auto restored = data.restore(backup, cluster_id_of(config.cluster), self);
  if (!restored) return refuse(data.problem().sentence);
  fmt::print("Done. {} has everything up to entry {}.\n", printable(config.folder().string()),
             restored->snapshot.last.index.value);
  print_next_steps(config);
  return 0;
}

}  // namespace kvserver
