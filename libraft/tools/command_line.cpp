#include "command_line.hpp"

#include "base/printable.hpp"
#include "base/text/edit_distance.hpp"
#include "base/text/parse_number.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <array>
#include <cmath>
#include <filesystem>
#include <map>
#include <ranges>
#include <set>
#include <utility>

namespace libraft::tools {
namespace {

constexpr int kUsage = 2;

/// The name of an option has its unit. Returns a sentence that tells it, or an empty text.
std::string unit_advice(std::string_view name) {
  if (name.ends_with("-ms")) return " Give milliseconds, without a unit.";
  if (name.find("-bytes-per-second") != std::string_view::npos) return " Give bytes per second, without a unit.";
  return name.find("-bytes") != std::string_view::npos ? " Give bytes, without a unit." : "";
}

// CLI11 accepts -1 as a large unsigned number, truncates numbers that are too large, and accepts "nan".
CLI::Validator whole_number_from(std::uint64_t least, const std::string& advice) {
  const auto judge = [least, advice](const std::string& text) -> std::string {
    const auto number = base::parse_number<std::uint64_t>(text);
    if (number && *number >= least) return {};
    return fmt::format("\"{}\" is not a whole number from {} to {}.{}", text, least, ~std::uint64_t{0}, advice);
  };
  return CLI::Validator(judge, "", "whole_number");
}

CLI::Validator number_from(double least) {
  const auto judge = [least](const std::string& text) -> std::string {
    const auto number = base::parse_number<double>(text);
    if (number && *number >= least && std::isfinite(*number)) return {};
    return fmt::format("\"{}\" is not a number of at least {}.", text, least);
  };
  return CLI::Validator(judge, "", "number");
}

CLI::Validator not_empty() {
  return CLI::Validator([](const std::string& text) { return text.empty() ? "The value is empty." : ""; }, "", "text");
}

std::optional<double> seconds_in(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
  if (const auto plain = base::parse_number<double>(text); plain || text.empty()) return plain;
  constexpr std::string_view kDigits = "0123456789.";
  const std::map<std::string_view, double> units_ms{{"ms", 1}, {"s", 1e3}, {"m", 60e3}, {"min", 60e3}, {"h", 3600e3}};
  double sum_ms = 0;
  while (!text.empty()) {
    const std::string_view digits = text.substr(0, text.find_first_not_of(kDigits));
    text.remove_prefix(digits.size());
    const auto number = base::parse_number<double>(digits);
    const auto unit = units_ms.find(text.substr(0, text.find_first_of(kDigits)));
    if (!number || unit == units_ms.end()) return std::nullopt;
    text.remove_prefix(unit->first.size());
    sum_ms += *number * unit->second;
  }
  return sum_ms / 1e3;
}

/// Returns the option that a word such as `--name` or `--name=value` names, or null.
const CLI::Option* option_in(const CLI::App* command, const std::string& word) {
  for (; command != nullptr && word.starts_with('-'); command = command->get_parent()) {
    if (const CLI::Option* const option = command->get_option_no_throw(word.substr(0, word.find('=')))) return option;
  }
  return nullptr;
}

/// Returns the type of the value that follows a word, or an empty text if none does.
std::string value_after(const CLI::App* command, const std::string& word) {
  const CLI::Option* const option = word.find('=') == std::string::npos ? option_in(command, word) : nullptr;
  return option == nullptr || option->get_items_expected_max() == 0 ? "" : option->get_type_name();
}

/// Returns a question that names the command which the user has mistyped, or an empty text.
std::string nearest_command(const CLI::App& program, const std::string& typed) {
  const std::string word = CLI::detail::to_lower(typed);
  const auto distance = [&word](const CLI::App* command) { return base::edit_distance(word, command->get_name()); };
  const std::string name = std::ranges::min(program.get_subcommands({}), {}, distance)->get_name();
  return base::is_typo_of(word, name) ? fmt::format(" Did you mean '{}'?", name) : "";
}

/// Returns the message of an error, with the help of the argument that is missing.
std::string message_of(const CLI::ParseError& error, const CLI::App& program) {
  for (const CLI::App* command : program.get_subcommands()) {
    for (const CLI::Option* option : command->get_options()) {
      if (error.what() == option->get_name() + " is required")
        return fmt::format("{}: {}.", error.what(), option->get_description());
    }
  }
  return error.what();
}

}  // namespace

struct CommandLine::App : CLI::App {
  using CLI::App::App;

  /// Throws as CLI::App::parse() does.
  void read(const std::vector<std::string>& given) {
    words = given;
    std::vector<std::string> stack;
    for (const std::string& word : given | std::views::reverse) {
      // CLI11 would take the next word as the value of `--name=`.
      const bool has_empty_value = word.starts_with("--") && word.find('=') == word.size() - 1;
      if (has_empty_value) stack.emplace_back();
      stack.push_back(word.substr(0, word.size() - (has_empty_value ? 1 : 0)));
    }
    parse(stack);
  }

  /// Refuses an option in the place of a value, as after `--name $UNSET`. CLI11 takes any word there.
  [[nodiscard]] CLI::Validator no_option(const std::string& name) const {
    const auto judge = [this, name](const std::string& text) -> std::string {
      const auto* const program = static_cast<const App*>(get_parent() != nullptr ? get_parent() : this);
      const std::array<std::string, 2> typed{name, text};
      if (std::ranges::search(program->words, typed).empty()) return {};
      const std::vector<CLI::App*> chosen = program->get_subcommands();
      if (option_in(chosen.empty() ? static_cast<const CLI::App*>(program) : chosen.front(), text) == nullptr)
        return {};
      return fmt::format("The value is missing. If it is {1}, write {0}={1}.", name, text);
    };
    return CLI::Validator(judge, "", "no_option");
  }

  std::vector<std::string> words;  ///< as the user has typed them
  std::string topic;               ///< the argument of the command `help`
};

CommandLine::CommandLine(const std::string& about) : app_(std::make_shared<App>(about)) {
  const auto version = [app = app_.get()] {
    return std::filesystem::path(app->get_name()).filename().string() + " " LIBRAFT_VERSION;
  };
  app_->set_version_flag("--version", version, "Print the version and exit");
}
CommandLine::CommandLine(std::shared_ptr<App> app) : app_(std::move(app)) {}
CommandLine::~CommandLine() = default;

void CommandLine::flag(const char* name, bool& is_set, const std::string& help) {
  app_->add_flag(name, is_set, help);
}

void CommandLine::file(const char* name, std::string& value, const std::string& help) {
  text(name, value, help, Empty::allowed);
  app_->get_option(name)->type_name("FILE");
}

void CommandLine::choice(const char* name, std::string& value, const std::vector<std::string>& choices,
                         const std::string& help) {
  const auto is_one = CLI::IsMember(choices, CLI::ignore_case).description("");
  app_->add_option(name, value, help)->transform(is_one)->type_name(fmt::format("{}", fmt::join(choices, "|")));
}

void CommandLine::duration(const char* name, double& value_s, const std::string& help, double least_s) {
  const auto take = [name, &value_s, least_s](const std::string& text) {
    const auto seconds = seconds_in(text);
    if (!seconds || !std::isfinite(*seconds) || *seconds < least_s) {
      throw CLI::ValidationError(
          name, fmt::format("\"{}\" is not a time of at least {} s, such as 10, 10s or 1m30s.", text, least_s));
    }
    value_s = *seconds;
  };
  app_->add_option_function<std::string>(name, take, help)->type_name("TIME");
}

void CommandLine::argument(const char* name, std::string& value, const std::string& help) {
  app_->add_option(name, value, help)->required()->check(not_empty());
}

void CommandLine::require(const char* name) {
  app_->get_option(name)->required();
}

void CommandLine::refuse(const char* name, const std::string& advice) {
  const auto object = [advice](const std::string&) { throw CLI::ValidationError(advice); };
  app_->add_option_function<std::string>(name, object)->group("");  // an empty group hides it
}

void CommandLine::take_at_once(const char* name) {
  app_->get_option(name)->trigger_on_parse();
}

CommandLine CommandLine::command(const char* name, const std::string& help) {
  if (app_->get_require_subcommand_min() == 0) {
    CLI::App* const guide = app_->add_subcommand("help", "Print the options of a command")->group("Commands");
    guide->ignore_case()->add_option("command", app_->topic, "the command");
  }
  const auto added = std::make_shared<App>(help, name);
  added->group("Commands");
  added->ignore_case();
  added->fallthrough();  // the options of the program may follow the command
  added->footer([program = app_.get()] { return "Options of all commands: " + program->get_name() + " --help"; });
  app_->add_subcommand(added);
  app_->require_subcommand(1);
  app_->get_formatter()->label("SUBCOMMAND", "COMMAND");
  return CommandLine(added);
}

void CommandLine::take_text(const char* name, const std::string& help, Empty empty,
                            std::function<void(const std::string&)> take) {
  CLI::Option* const option = app_->add_option_function<std::string>(name, std::move(take), help);
  option->check(app_->no_option(name));
  if (empty == Empty::refused) option->check(not_empty());
}

void CommandLine::take_whole_number(const char* name, const std::string& help, std::uint64_t least,
                                    std::function<void(std::uint64_t)> take) {
  const auto take_text = [take = std::move(take)](const std::string& text) {
    take(*base::parse_number<std::uint64_t>(text));
  };
  app_->add_option_function<std::string>(name, take_text, help)
      ->check(whole_number_from(least, unit_advice(name)))
      ->type_name("N");
}

void CommandLine::take_number(const char* name, const std::string& help, double least,
                              std::function<void(double)> take) {
  const auto take_text = [take = std::move(take)](const std::string& text) { take(*base::parse_number<double>(text)); };
  app_->add_option_function<std::string>(name, take_text, help)->check(number_from(least))->type_name("N");
}

std::optional<int> CommandLine::parse(int argc, const char* const* argv) {
  try {
    if (argc > 0) app_->name(argv[0]);
    app_->read({argv + std::min(argc, 1), argv + argc});
    if (app_->get_subcommands().empty() || chosen() != "help") return std::nullopt;
    app_->clear();
    const std::string& topic = app_->topic;
    const auto named = app_->get_subcommands([&topic](const CLI::App* one) { return one->check_name(topic); });
    fmt::print("{}", named.empty() ? app_->help() : named.front()->help(app_->get_name()));
    return 0;
  } catch (const CLI::ParseError& error) {
    const bool lacks_command =
        app_->parsed() && app_->get_require_subcommand_min() > 0 && app_->get_subcommands().empty();
    if (error.get_exit_code() == 0) return app_->exit(error);
    const std::vector<std::string> rest = app_->remaining();
    mistake_ = escaped(!lacks_command ? message_of(error, *app_)
                       : rest.empty() ? "A command is missing."
                                      : fmt::format("'{}' is not a command.", rest.front()));
    if (lacks_command && !rest.empty() && !rest.front().starts_with('-'))
      mistake_ += nearest_command(*app_, rest.front());
    fmt::print(stderr, "{}\nRun with --help {}.\n", mistake_,
               lacks_command ? "to see the commands" : "for more information");
    return kUsage;
  }
}

std::string CommandLine::chosen() const {
  return app_->get_subcommands().at(0)->get_name();
}

std::vector<std::string> CommandLine::completions(
    std::vector<std::string> words, const std::function<std::vector<std::string>(const std::string&)>& values_of) {
  const bool is_option = !words.empty() && words.back().starts_with('-');
  if (!words.empty()) words.pop_back();
  try {
    app_->read(words);
  } catch (const CLI::ParseError&) {  // NOLINT(bugprone-empty-catch): the line is not complete yet
  }
  const CLI::App* command = app_->get_subcommands().empty() ? app_.get() : app_->get_subcommands().front();
  const std::string value = words.empty() ? "" : value_after(command, words.back());
  if (value.find('|') != std::string::npos) return CLI::detail::split(value, '|');
  if (!value.empty()) return values_of(value);

  std::set<std::string> found;  // each command has the option --help
  if (is_option) {
    for (; command != nullptr; command = command->get_parent()) {
      for (const CLI::Option* one : command->get_options()) {
        if (one->nonpositional() && !one->get_group().empty())
          found.insert(one->get_name() + "\t" + one->get_description());
      }
    }
  } else if (command == app_.get()) {
    for (const CLI::App* one : app_->get_subcommands({})) found.insert(one->get_name() + "\t" + one->get_description());
  } else {
    for (const CLI::Option* one : command->get_options()) {
      if (one->get_positional() && one->count() == 0) return values_of(one->get_name(true));
    }
  }
  return {found.begin(), found.end()};
}

std::string escaped(std::string_view text, std::string_view kept) {
  return base::printable(text, kept);
}

}  // namespace libraft::tools
