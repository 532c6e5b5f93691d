// A linearizability checker: tests from outside whether a key-value service behaves as if it ran on one machine.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

/// @addtogroup test_your_service
/// @{

/// One operation on a key-value service, as its client saw it.
struct HistoryOperation {
  /// The kind of the operation.
  enum class Kind {
    put,    ///< sets `key` to `value`
    get,    ///< reads `key`
    erase,  ///< removes `key`
  };
  /// The answer that the client received.
  enum class Outcome {
    ok,       ///< the operation was done
    failed,   ///< the operation was certainly not done and never will be
    unknown,  ///< the operation may have been done, or may still be done later
  };

  std::uint64_t id = 0;              ///< a number for explanations, such as the line in a file
  std::string client;                ///< the name of the client, for explanations
  Kind kind = Kind::get;             ///< the kind of the operation
  Outcome outcome = Outcome::ok;     ///< the answer to the client
  std::string key;                   ///< the key
  std::optional<std::string> value;  ///< the value that a put wrote or a get returned; nullopt if there was no value
  std::int64_t invoked = 0;          ///< the time before the request was sent; all clients must use the same clock
  std::int64_t responded = 0;        ///< the time after the answer arrived; ignored if the outcome is unknown
};

/// The verdict of check_linearizability().
enum class Linearizability {
  linearizable,  ///< a valid order of the operations exists
  violated,      ///< no valid order exists
  undecided,     ///< the search reached its limit
};

/// The options of check_linearizability().
struct LinearizabilityOptions {
  /// The maximum number of steps for each key that needs a search. The default takes a few seconds and at most a few
  /// hundred megabytes.
  std::uint64_t search_steps_max = 2'000'000;
  /// Uses a fast method for keys whose written values are all different. Set it to false only to test the checker.
  bool use_zones = true;
};

/// The result of check_linearizability().
struct LinearizabilityReport {
  Linearizability verdict = Linearizability::linearizable;  ///< the verdict on the whole history
  /// A sentence that explains the first key that is not linearizable with as few operations as possible.
  std::string explanation;
  std::vector<std::size_t> offending;  ///< the positions of those operations in the history
  std::size_t keys = 0;                ///< the number of keys in the history
  std::size_t keys_searched = 0;       ///< the number of keys that needed a search
  std::size_t keys_violated = 0;       ///< the number of keys that are not linearizable
  std::size_t keys_undecided = 0;      ///< the number of keys for which the search reached its limit
};

/// Checks whether a history of operations is linearizable.
///
/// A history is linearizable if each operation could have happened at one moment between its request and its answer, so
/// that every read returns the last value written before it (Herlihy and Wing). The check needs only the observations
/// of the clients and works for any key-value service.
///
/// ```cpp
/// std::vector<HistoryOperation> history;
/// if (const std::string error = parse_history(text, history); !error.empty()) throw std::runtime_error(error);
/// const LinearizabilityReport report = check_linearizability(history);
/// if (report.verdict == Linearizability::violated) std::cerr << report.explanation << '\n';
/// ```
///
/// The operations may be in any order. At the beginning, no key has a value. If one operation ends when another begins,
/// they count as concurrent. The guide docs/using/linearizability.md shows how to record a history.
///
/// Keys whose written values are all different take O(n log n) time (Gibbons and Korach). Other keys need a search
/// (Wing and Gong, Lowe) that stops at `LinearizabilityOptions::search_steps_max`. Thread-safe.
[[nodiscard]] LIBRAFT_EXPORT LinearizabilityReport check_linearizability(std::span<const HistoryOperation> history,
                                                                         const LinearizabilityOptions& options = {});

/// Reads a history from text with one operation in each line, and appends it to `history`.
///
/// The guide docs/using/linearizability.md describes the format. Returns a sentence about the first invalid line, or an
/// empty string.
[[nodiscard]] LIBRAFT_EXPORT std::string parse_history(std::string_view text, std::vector<HistoryOperation>& history);

/// @}

}  // namespace libraft::testkit
