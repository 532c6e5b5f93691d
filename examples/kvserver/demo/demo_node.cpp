#include "demo/demo_node.hpp"

#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <system_error>
#include <thread>
#include <utility>

namespace kvserver {
namespace {

/// Drops all messages while the node is cut off.
class CuttableTransport final : public libraft::Transport, private libraft::MessageSink {
 public:
  explicit CuttableTransport(std::unique_ptr<libraft::Transport> transport) : transport_(std::move(transport)) {}

  void cut_off(bool is_cut_off) { is_cut_off_ = is_cut_off; }

  [[nodiscard]] libraft::TransportLimits limits() const override { return transport_->limits(); }
  [[nodiscard]] std::error_code start(const libraft::Identity& self, libraft::MessageSink& sink) override {
    sink_ = &sink;
    return transport_->start(self, *this);
  }
  void set_peers(std::span<const libraft::Peer> peers) override { transport_->set_peers(peers); }
  void send(std::span<libraft::Message> messages) override {
    if (!is_cut_off_) transport_->send(messages);
  }
  void stop() noexcept override { transport_->stop(); }
  [[nodiscard]] std::string error_detail() const override { return transport_->error_detail(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return transport_->newest_cluster_version(); }
  [[nodiscard]] std::map<libraft::NodeId, libraft::Failure> link_errors() const override {
    return transport_->link_errors();
  }

 private:
  void receive(std::span<libraft::Message> messages) override {
    if (!is_cut_off_) sink_->receive(messages);
  }
  void peer_changed(libraft::NodeId peer, libraft::PeerEvent event) override { sink_->peer_changed(peer, event); }
  void log(libraft::LogLevel level, std::string_view line) override { sink_->log(level, line); }

  const std::unique_ptr<libraft::Transport> transport_;
  libraft::MessageSink* sink_ = nullptr;
  std::atomic<bool> is_cut_off_{false};
};

}  // namespace

std::unique_ptr<libraft::Transport> with_demo_commands(std::unique_ptr<libraft::Transport> transport) {
  const char* const folder = std::getenv(kDemoVariable);
  if (folder == nullptr) return transport;
#ifdef __linux__
  ::prctl(PR_SET_PDEATHSIG, SIGCONT);  // a paused node must wake up to notice that the demo has ended
#endif
  auto cuttable = std::make_unique<CuttableTransport>(std::move(transport));
  std::thread([&cuttable = *cuttable, folder] {  // the process ends before the transport does
    for (char command = 0; ::read(STDIN_FILENO, &command, 1) == 1;) cuttable.cut_off(command == kCutOff);
    std::error_code ignored;  // somebody has killed the demo, so it cannot delete the data
    std::filesystem::remove_all(folder, ignored);
    std::_Exit(0);
  })
      .detach();
  return cuttable;
}

}  // namespace kvserver
