// Members: assembles the nodes of a cluster as the settings say.
#pragma once

#include "board.hpp"
#include "settings.hpp"

#include <libraft/file_system.hpp>
#include <libraft/raft_node.hpp>
#include <libraft/tls.hpp>
#include <libraft/transport/local_transport.hpp>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::bench {

/// One node. Its files live as long as its storage.
struct Running {
  std::unique_ptr<FileSystem> files;
  std::unique_ptr<RaftNode> node;
};

/// Create it before the processes, so that all of them know the same addresses and certificates.
class Members {
 public:
  Members(const Settings& settings, Board& board);

  /// Returns the voters. With Settings::transfer, a node follows that is no member yet.
  [[nodiscard]] const std::vector<Peer>& peers() const { return peers_; }
  [[nodiscard]] const std::optional<TlsFiles>& tls() const { return tls_; }
  /// Starts the node `peers()[number]`. Throws if that fails.
  [[nodiscard]] Running start(std::size_t number) const;

 private:
  [[nodiscard]] NodeOptions options(std::size_t number) const;
  [[nodiscard]] std::unique_ptr<Storage> storage(const Peer& self, FileSystem& files) const;
  [[nodiscard]] std::unique_ptr<Transport> transport(const Peer& self) const;

  const Settings& settings_;
  Board& board_;
  LocalNetwork network_;
  std::vector<Peer> peers_;
  std::optional<TlsFiles> tls_;
};

}  // namespace libraft::bench
