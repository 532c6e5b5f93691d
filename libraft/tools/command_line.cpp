#include "command_line.hpp"

#include "base/printable.hpp"
#include "base/text/edit_distance.hpp"
#include "base/text/parse_number.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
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

/// Gives each `--name=` its empty value as a word, because CLI11 would take the next word instead. Throws if an option
/// stands in the place of a value, as after `--name $UNSET`.
std::vector<std::string> with_empty_values(const CLI::App* command, std::vector<std::string> words) {
  for (std::size_t i = 1; i < words.size() && words[i] != "--"; ++i) {
    const std::string word = words[i];
    if (option_in(command, word) == nullptr) {
      const auto named = command->get_subcommands([&word](const CLI::App* one) { return one->check_name(word); });
      if (!named.empty()) command = named.front();
      if (command->get_require_subcommand_min() > 0 && CLI::detail::to_lower(word) == "help") words[i] = "--help";
    } else if (word.find('=') == word.size() - 1) {
      words[i].pop_back();
      if (value_after(command, words[i]).empty()) throw CLI::ArgumentMismatch(words[i] + " takes no empty value.");
      ++i;
      words.emplace(words.begin() + static_cast<std::ptrdiff_t>(i));
    } else if (!value_after(command, word).empty()) {
      ++i;
      if (i == words.size() || option_in(command, words[i]) == nullptr) continue;
      throw CLI::ArgumentMismatch(fmt::format("{0} lacks its value. If that is {1}, write {0}={1}.", word, words[i]));
    }
  }
  return words;
}

/// Returns a question that names the commands which the user may have meant.
std::string nearest_commands(const CLI::App& program, const std::string& typed) {
  const std::string word = CLI::detail::to_lower(typed);
  std::string nearest;
  std::vector<std::string> containing;
  for (const CLI::App* command : program.get_subcommands({})) {
    const std::string& name = command->get_name();
    if (nearest.empty() || base::edit_distance(word, name) < base::edit_distance(word, nearest)) nearest = name;
    if (word.size() > 2 && name.find(word) != std::string::npos) containing.push_back(name);
  }
  if (containing.empty() || base::edit_distance(word, nearest) <= 1) containing = {nearest};
  return fmt::format("Did you mean '{}'?", fmt::join(containing, "' or '"));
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

  /// Throws if one of the words is an option that the program or its command refuses.
  void check_refusals(const std::vector<std::string>& words) const {
    const App* command = this;
    std::vector<std::string> names;
    for (std::size_t i = 1; i < words.size() && words[i] != "--"; ++i) {
      const auto named = command->get_subcommands([&](const CLI::App* one) { return one->check_name(words[i]); });
      if (!named.empty()) command = static_cast<const App*>(named.front());
      names.push_back(words[i].substr(0, words[i].find('=')));
      if (!value_after(command, words[i]).empty()) ++i;
    }
    for (const std::string& name : names) {
      for (const App* const owner : {command, this}) {
        const auto found = owner->refusals.find(name);
        if (found != owner->refusals.end()) throw CLI::ArgumentMismatch(found->second);
      }
    }
  }

  std::map<std::string, std::string> refusals;  ///< the advice for each option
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
  app_->refusals[name] = advice;
}

CommandLine CommandLine::command(const char* name, const std::string& help) {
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
    const std::vector<std::string> words = with_empty_values(app_.get(), {argv, argv + argc});
    app_->check_refusals(words);
    std::vector<const char*> pointers(words.size());
    std::transform(words.begin(), words.end(), pointers.begin(), [](const std::string& word) { return word.c_str(); });
    app_->parse(static_cast<int>(pointers.size()), pointers.data());
  } catch (const CLI::ParseError& error) {
    const bool lacks_command =
        app_->parsed() && app_->get_require_subcommand_min() > 0 && app_->get_subcommands().empty();
    if (error.get_exit_code() == 0) return app_->exit(error);
    const std::vector<std::string> rest = app_->remaining();
    mistake_ = escaped(!lacks_command ? message_of(error, *app_)
                       : rest.empty() ? "A command is missing."
                                      : fmt::format("'{}' is not a command.", rest.front()));
    if (lacks_command && !rest.empty() && !rest.front().starts_with('-'))
      mistake_ += ' ' + nearest_commands(*app_, rest.front());
    fmt::print(stderr, "{}\nRun with --help {}.\n", mistake_,
               lacks_command ? "to see the commands" : "for more information");
    return kUsage;
  }
  return std::nullopt;
}

std::string CommandLine::chosen() const {
  return app_->get_subcommands().at(0)->get_name();
}

std::vector<std::string> CommandLine::completions(
    const std::vector<std::string>& words,
    const std::function<std::vector<std::string>(const std::string&)>& values_of) const {
  const CLI::App* command = app_.get();
  std::string value;          // the type of value that the option before needs
  std::size_t arguments = 0;  // how many the command has already
  for (std::size_t i = 0; i + 1 < words.size(); ++i) {
    if (!value.empty()) {
      value.clear();
    } else if (words[i].starts_with('-')) {
      value = value_after(command, words[i]);
    } else if (command != app_.get()) {
      ++arguments;
    } else {
      const auto named = app_->get_subcommands([&](const CLI::App* one) { return one->get_name() == words[i]; });
      if (named.empty()) return {};
      command = named.front();
    }
  }
  if (value.find('|') != std::string::npos) return CLI::detail::split(value, '|');
  if (!value.empty()) return values_of(value);

  std::set<std::string> found;  // each command has the option --help
  if (!words.empty() && words.back().starts_with('-')) {
    for (; command != nullptr; command = command->get_parent()) {
      for (const CLI::Option* one : command->get_options()) {
        if (one->nonpositional()) found.insert(one->get_name() + "\t" + one->get_description());
      }
    }
  } else if (command == app_.get()) {
    for (const CLI::App* one : app_->get_subcommands({})) found.insert(one->get_name() + "\t" + one->get_description());
  } else {
    const auto known = command->get_options([](const CLI::Option* one) { return one->get_positional(); });
    if (arguments < known.size()) return values_of(known[arguments]->get_name(true));
  }
  return {found.begin(), found.end()};
}

std::string escaped(std::string_view text, std::string_view kept) {
  return base::printable(text, kept);
}

}  // namespace libraft::tools
