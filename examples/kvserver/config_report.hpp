// What the server says about its settings, at its start and for --check-config.
#pragma once

#include "config.hpp"

#include <string>
#include <vector>

namespace kvserver {

[[nodiscard]] std::string peers_text(const Config& config);
[[nodiscard]] std::vector<std::string> warnings_of(const Config& config);

/// Checks the TLS files and prints the settings. Returns the exit code. Changes no file and opens no port.
[[nodiscard]] int check_config(const Config& config);

}  // namespace kvserver
