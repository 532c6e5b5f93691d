// The configurations in the log, since the one of the newest snapshot.
#pragma once

#include "core/address_history.hpp"
#include "core/members.hpp"

#include <libraft/configuration.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>
#include <vector>

namespace libraft::core {

/// A configuration is in force as soon as its entry is in the log (thesis §4.3), so a truncation brings the one before
/// it back. Invariant: never empty; ascending by log entry. The first one may be older than the log.
class ConfigurationHistory {
 public:
  explicit ConfigurationHistory(std::vector<ConfigurationAt> recovered) : all_(std::move(recovered)) {
    if (all_.empty()) all_.emplace_back();
    first_addresses_ = all_.front().value.addresses;
  }

  /// The configuration in force.
  [[nodiscard]] const ConfigurationAt& newest() const { return all_.back(); }
  /// The configuration before the newest one, or null if that is the only one.
  [[nodiscard]] const ConfigurationAt* before_newest() const {
    return all_.size() < 2 ? nullptr : &all_[all_.size() - 2];
  }
  /// The configuration that was in force at an entry of the log, and all later ones.
  [[nodiscard]] std::span<const ConfigurationAt> since(LogIndex index) const {
    std::size_t found = all_.size() - 1;
    while (found > 0 && all_[found].at.index > index) --found;
    return std::span(all_).subspan(found);
  }
  /// The configuration that was in force at an entry of the log.
  [[nodiscard]] const ConfigurationAt& at(LogIndex index) const { return since(index).front(); }

  /// The newest configuration that is known to be committed. After a restart, it can lie beyond `commit`, because each
  /// configuration follows only a committed one.
  [[nodiscard]] const ConfigurationAt& committed(LogIndex commit) const {
    const std::size_t followed = all_.size() < 2 ? 0 : all_.size() - 2;
    return all_[std::max(followed, all_.size() - since(commit).size())];
  }

  /// Returns false for a node that never was a member. Behind a snapshot, the first members are unknown.
  [[nodiscard]] bool may_have_had(NodeId id) const {
    return !all_.front().value.voters.empty() ||
           std::any_of(all_.begin(), all_.end(),
                       [&](const ConfigurationAt& each) { return is_member(each.value, id); });
  }

  /// Returns which members have moved, up to the newest configuration.
  [[nodiscard]] AddressHistory addresses() const {
    AddressHistory history = first_addresses_;
    for (std::size_t i = 1; i < all_.size(); ++i) note_successor(history, all_[i - 1].value, all_[i].value);
    return history;
  }

  void append(ConfigurationAt configuration) { all_.push_back(std::move(configuration)); }
  /// The log lost this entry and all later ones.
  void truncate_from(LogIndex index) {
    while (all_.size() > 1 && all_.back().at.index >= index) all_.pop_back();
  }
  /// A snapshot covers the entries up to `index`, and has their last configuration.
  void forget_before(LogIndex index) {
    while (all_.size() > 1 && all_[1].at.index <= index) {
      note_successor(first_addresses_, all_[0].value, all_[1].value);
      all_.erase(all_.begin());
    }
  }
  /// A snapshot replaced the log.
  void reset(const ConfigurationAt& configuration) {
    note_gap(first_addresses_, all_.front().value, configuration.value);
    all_ = {configuration};
  }

  friend bool operator==(const ConfigurationHistory&, const ConfigurationHistory&) = default;

 private:
  std::vector<ConfigurationAt> all_;
  AddressHistory first_addresses_;  ///< up to the first configuration
};

}  // namespace libraft::core
