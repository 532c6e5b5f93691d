// Notices: what shared endpoints tell each other beside the messages. docs/internals/formats.md has the grammar.
#pragma once

#include "transport/tcp/frame.hpp"

#include <cstdint>
#include <functional>
#include <string>

namespace libraft::transport {

struct Notice {
  enum class Kind : std::uint8_t {
    alive = 1,    ///< the process of the sender works
    cut_off = 2,  ///< the same, but the sender cannot connect to the receiver
    ask = 3,      ///< asks whether `group` runs, and subscribes to the starts and stops of all groups
    runs = 4,     ///< `group` runs on the sender
    absent = 5,   ///< `group` does not run on the sender
  };

  Kind kind = Kind::alive;
  GroupId group = {};  ///< zero for `alive` and `cut_off`
};

/// Appends the encoding of `notice` to `out`.
void write_notice(const Notice& notice, std::string& out);
/// Calls `take` for each notice. Returns what is wrong with the bytes; empty if nothing is.
[[nodiscard]] std::string read_notices(const Notices& notices, const std::function<void(const Notice&)>& take);

}  // namespace libraft::transport
