// ConfigurationsInLog: the configurations among the entries of a log, for RecoveredState.
#pragma once

#include <libraft/codec.hpp>
#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>

#include <system_error>
#include <utility>
#include <vector>

namespace libraft::storage {

/// Invariant: ascending by log entry.
class ConfigurationsInLog {
 public:
  /// Call it for each entry of the kind `configuration`, in ascending order.
  std::error_code add(LogId entry, const Bytes& data) {
    auto configuration = decode_configuration(data);
    if (!configuration) return configuration.error();
    all_.push_back({entry, *std::move(configuration)});
    return {};
  }
  void add(ConfigurationAt configuration) { all_.push_back(std::move(configuration)); }
  /// The log lost this entry and all later ones.
  void truncate(LogIndex from) {
    while (!all_.empty() && all_.back().at.index >= from) all_.pop_back();
  }
  /// The log starts after this entry.
  void start_after(LogIndex start) {
    std::erase_if(all_, [start](const ConfigurationAt& configuration) { return configuration.at.index <= start; });
  }
  [[nodiscard]] const std::vector<ConfigurationAt>& all() const { return all_; }
  /// Returns RecoveredState::configurations. `first` is the configuration of the newest snapshot, which covers the
  /// entries up to `covered`, or that of a new cluster.
  [[nodiscard]] std::vector<ConfigurationAt> after(ConfigurationAt first, LogIndex covered) const {
    std::vector<ConfigurationAt> result{std::move(first)};
    for (const ConfigurationAt& configuration : all_) {
      if (configuration.at.index > covered) result.push_back(configuration);
    }
    return result;
  }

 private:
  std::vector<ConfigurationAt> all_;
};

}  // namespace libraft::storage
