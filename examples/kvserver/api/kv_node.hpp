// The part of a node that the client API uses, so that tests can replace the node.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/components.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <functional>
#include <string>
#include <system_error>

namespace kvserver {

/// Thread-safe. Requests do not block. They call `done` with the result or with an error of RaftNode.
struct KvNode {
  virtual ~KvNode() = default;

  using Done = std::function<void(std::error_code, const libraft::Applied&)>;

  virtual void submit(libraft::Bytes command, libraft::SubmitOptions options, Done done) = 0;
  virtual void propose(libraft::Bytes command, libraft::Duration timeout, Done done) = 0;
  virtual void query(std::string key, const libraft::ReadOptions& options, Done done) = 0;
  [[nodiscard]] virtual libraft::Status status() const = 0;
};

}  // namespace kvserver
