// PartFixture: surrounds a single part of a node in a test. It replaces the driver.
#pragma once

#include "base/digest.hpp"
#include "fake_runtime.hpp"
#include "node/event_sink.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::test {

/// Records the events and failures that a part reports.
struct RecordingEvents final : node::EventSink {
  void deliver(protocol::Input&& input) override {
    const auto* const event = std::get_if<Event>(&input);
    if (event == nullptr || core::is_passive(*event)) return;
    events.push_back(*event);
    if (on_event) on_event(events.back());
  }
  void post(node::Notice&& notice) override {
    if (auto* input = std::get_if<protocol::Input>(&notice)) return deliver(std::move(*input));
    if (on_notice) on_notice(notice);
  }
  [[nodiscard]] node::Activity activity() const override { return {}; }
  void wake() override { ++wakes; }
  void settle() override { ++settles; }
  void fail(std::error_code what, std::string why) override {
    ++failures;
    error = what;
    reason = std::move(why);
  }

  template <class Kind>
  [[nodiscard]] std::vector<Kind> all() const {
    std::vector<Kind> found;
    for (const Event& event : events) {
      if (const auto* kind = std::get_if<Kind>(&event)) found.push_back(*kind);
    }
    return found;
  }

  std::function<void(const Event&)> on_event;
  std::function<void(node::Notice&)> on_notice;
  std::vector<Event> events;
  int wakes = 0;
  int settles = 0;
  int failures = 0;
  std::error_code error;
  std::string reason;
};

struct RecordingTransport final : Transport {
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] TransportLimits limits() const override { return {}; }
  std::error_code start(const Identity&, MessageSink&) override { return {}; }
  void set_peers(std::span<const Peer> now) override { peers.assign(now.begin(), now.end()); }
  void send(std::span<Message> messages) override { calls.emplace_back(messages.begin(), messages.end()); }
  void stop() noexcept override {}

  std::vector<Peer> peers;
  std::vector<std::vector<Message>> calls;
};

/// Returns the SnapshotMeta for a snapshot with the bytes `data` that covers the log up to entry `index`.
inline SnapshotMeta meta_of(std::uint64_t index, std::string_view data) {
  return {{{index}, {1}}, {}, data.size(), base::digest128(data)};
}

struct PartFixture {
  FakeRuntime runtime;
  RecordingEvents told;  // what the part has reported
  RecordingTransport transport;
  node::Reporter reporter{nullptr, nullptr};
  node::Sender sender{transport, Identity{ClusterId{7}, GroupId{8}, NodeId{1}, Incarnation{9}}, reporter.metrics()};
};

}  // namespace libraft::test
