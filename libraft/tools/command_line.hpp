#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::tools {

/// The options of a program. Declare them, then call parse(), which writes the values into the variables that you
/// passed. If an option is missing, its variable keeps its value. Only this class includes CLI11, which is slow to
/// compile.
class CommandLine {
 public:
  /// Adds the options --version and --help. The help begins with `about`.
  explicit CommandLine(const std::string& about);
  ~CommandLine();

  /// An option without a value. Sets `is_set` to true.
  void flag(const char* name, bool& is_set, const std::string& help);

  /// Whether an empty text is a value. It usually comes from an unset variable, and must not select the default.
  enum class Empty { refused, allowed };

  /// Takes a text. `Text` is std::string or std::optional<std::string>.
  template <class Text>
  void text(const char* name, Text& value, const std::string& help, Empty empty = Empty::refused) {
    take_text(name, help, empty, [&value](const std::string& given) { value = given; });
  }

  /// Takes the name of a file, which may be empty. The help shows the type FILE.
  void file(const char* name, std::string& value, const std::string& help);

  /// Takes one of `choices`, in any letter case.
  void choice(const char* name, std::string& value, const std::vector<std::string>& choices, const std::string& help);

  /// Takes a whole number of at least `least`. `Number` is an unsigned integer, or an optional one.
  template <class Number>
  void whole_number(const char* name, Number& value, const std::string& help, std::uint64_t least = 0) {
    take_whole_number(name, help, least, [&value](std::uint64_t given) { value = given; });
  }

  /// Takes a number of at least `least`. `Number` is double or std::optional<double>.
  template <class Number>
  void number(const char* name, Number& value, const std::string& help, double least = 0) {
    take_number(name, help, least, [&value](double given) { value = given; });
  }

  /// Takes a time of at least `least_s`: a number of seconds, or numbers with units, such as 500ms, 10s, 1m30s or 2h.
  void duration(const char* name, double& value_s, const std::string& help, double least_s = 0);

  /// A required argument without an option name. For an optional one, call text() with a name without dashes.
  void argument(const char* name, std::string& value, const std::string& help);

  /// Makes an argument that was declared before a required one.
  void require(const char* name);

  /// Fills in an option that was declared before as soon as it is read, so that no mistake elsewhere prevents that.
  void take_at_once(const char* name);

  /// Answers an option that people expect here with `advice`.
  void refuse(const char* name, const std::string& advice);

  /// Adds a command, such as `status` in `raftctl status`. Use the result to declare its own options and arguments.
  [[nodiscard]] CommandLine command(const char* name, const std::string& help);

  /// Fills in the values. If this returns a number, the program must exit with it: 0 after --help, 2 after an error.
  /// The message was printed already. In the place of a command, `help COMMAND` means `COMMAND --help`.
  [[nodiscard]] std::optional<int> parse(int argc, const char* const* argv);

  /// Returns the message of the error that parse() has printed.
  [[nodiscard]] const std::string& mistake() const { return mistake_; }

  /// Returns the command that parse() found. If there are commands, it always finds one.
  [[nodiscard]] std::string chosen() const;

  /// Returns what can stand in place of the last of `words`, so that a shell can complete it. The words follow the name
  /// of the program, and fill in the values as in parse(). A tab separates an option or a command from its description.
  ///
  /// `values_of` returns the values of an argument or of an option. It gets the name of the argument, or the type that
  /// the help shows for the option.
  [[nodiscard]] std::vector<std::string> completions(
      std::vector<std::string> words, const std::function<std::vector<std::string>(const std::string&)>& values_of);

 private:
  void take_text(const char* name, const std::string& help, Empty empty, std::function<void(const std::string&)> take);
  void take_whole_number(const char* name, const std::string& help, std::uint64_t least,
                         std::function<void(std::uint64_t)> take);
  void take_number(const char* name, const std::string& help, double least, std::function<void(double)> take);

  struct App;
  explicit CommandLine(std::shared_ptr<App> app);

  std::shared_ptr<App> app_;
  std::string mistake_;
};

/// Returns a name, a path or a sentence from elsewhere with escapes for its control characters, apart from `kept`.
[[nodiscard]] std::string escaped(std::string_view text, std::string_view kept = {});

}  // namespace libraft::tools
