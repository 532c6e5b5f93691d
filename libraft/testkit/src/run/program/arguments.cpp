#include "run/program/arguments.hpp"

#include "base/text/parse_number.hpp"
#include "base/to_size.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <functional>
#include <set>
#include <vector>

namespace libraft::testkit {
namespace {

/// Stores the value of a flag. Returns a sentence if the value is wrong, or an empty string.
using TakeValue = std::function<std::string(std::string_view)>;

struct Flag {
  std::string_view name;
  std::string_view type;  ///< of its value; empty if it needs none
  TakeValue take;
  std::string_view help;
};

std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return lower;
}

constexpr std::string_view kBlanks = " \t\r\n\f\v";

template <class Value>
TakeValue take_whole_number(Value& value, std::uint64_t least = 0) {
  return [&value, least](std::string_view text) -> std::string {
    const auto number = base::parse_number<std::uint64_t>(text);
    if (!number || *number < least)
      return fmt::format("\"{}\" is not a whole number from {} to {}.", text, least, ~std::uint64_t{0});
    value = base::to_size(*number);
    return {};
  };
}

TakeValue take_number(std::optional<double>& value) {
  return [&value](std::string_view text) -> std::string {
    value = base::parse_number<double>(text);
    if (value && *value >= 0 && std::isfinite(*value)) return {};
    return fmt::format("\"{}\" is not a number of at least 0.", text);
  };
}

TakeValue take_text(std::optional<std::string>& value) {
  return [&value](std::string_view text) {
    value = text;
    return std::string();
  };
}

TakeValue take_switch(bool& is_set) {
  return [&is_set](std::string_view text) -> std::string {
    const std::string word = in_lower_case(text);
    is_set = word.empty() || word == "true" || word == "on" || word == "yes" || word == "1";
    if (is_set || word == "false" || word == "off" || word == "no" || word == "0") return {};
    return fmt::format("{} not in {{true,false}}", text);
  };
}

TakeValue take_profile(bool& is_fixed) {
  return [&is_fixed](std::string_view text) -> std::string {
    const std::string word = in_lower_case(text);
    is_fixed = word == "fixed";
    if (is_fixed || word == "swarm") return {};
    return fmt::format("{} not in {{swarm,fixed}}", text);
  };
}

std::vector<Flag> flags_into(Arguments& arguments) {
  SimulateOptions& options = arguments.options;
  return {
      {"--help", "", take_switch(arguments.help), "Print this help message and exit"},
      {"--version", "", take_switch(arguments.version), "Print the version and exit"},
      {"--seeds", "N", take_whole_number(options.seeds, 1), "number of runs, each with its own seed"},
      {"--first", "N", take_whole_number(arguments.first), "the first seed (default: 1)"},
      {"--minutes", "N", take_number(options.minutes), "start no more runs after this time"},
      {"--jobs", "N", take_whole_number(options.jobs), "parallel runs (default: one for each core)"},
      {"--seed", "N", take_whole_number(arguments.seed), "run only this seed"},
      {"--trace", "", take_switch(arguments.trace), "with --seed: print everything that happens, line by line"},
      {"--html", "TEXT", take_text(arguments.html), "with --seed: write a timeline of the run to this file"},
      {"--nodes", "N", take_whole_number(options.nodes, 1), "size of the cluster, 1 to 9 (default: the seed decides)"},
      {"--hosts", "", take_switch(options.hosts), "run several groups on each machine, with one shared log"},
      {"--placement", "", take_switch(arguments.placement),
       "only runs of hosts whose placement an operator changes (default with --hosts: odd seeds)"},
      {"--no-placement", "", take_switch(arguments.no_placement), "with --hosts: only runs without that operator"},
      {"--profile", "swarm|fixed", take_profile(options.fixed_profile),
       "swarm: the seed decides all options and faults; fixed: always the same moderate ones"},
      {"--faults", "TEXT", take_text(arguments.faults),
       "only these kinds of faults, separated by commas; or none; or list, to list all kinds"},
      {"--events", "TEXT", take_text(arguments.events),
       "with --seed: only the faults with these numbers, separated by commas"},
      {"--seconds", "N", take_number(options.seconds), "simulated time with faults (default: the seed decides)"},
      {"--no-shrink", "", take_switch(arguments.no_shrink), "do not search for a smaller run with the same violation"},
      {"--no-specification", "", take_switch(arguments.no_specification),
       "do not compare each step with the specification (iS11), so that other rules find bugs first"},
      {"--counts", "", take_switch(arguments.counts),
       "print how often each fault, each rare situation and each pair of features occurred"},
  };
}

/// Splits at commas and blanks. "none" stands for no item.
std::vector<std::string> items_of(std::string_view list) {
  std::vector<std::string> items(1);
  for (const char c : in_lower_case(list)) {
    if (c == ',' || kBlanks.find(c) != std::string_view::npos) {
      items.emplace_back();
    } else {
      items.back() += c;
    }
  }
  std::erase_if(items, [](const std::string& item) { return item.empty() || item == "none"; });
  return items;
}

}  // namespace

std::string parse_arguments(std::span<const char* const> words, Arguments& arguments) {
  const std::vector<Flag> flags = flags_into(arguments);
  std::set<std::string_view> given;
  std::string first_error;  // the parser goes on, so that --help works after a wrong word too
  const auto refuse = [&](std::string sentence) {
    if (first_error.empty()) first_error = std::move(sentence);
  };
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "--" && i + 1 == words.size()) break;
    const std::string_view name = word == "-h" ? "--help" : word.substr(0, word.find('='));
    const auto flag = std::find_if(flags.begin(), flags.end(), [&](const Flag& one) { return one.name == name; });
    if (flag == flags.end()) {
      refuse(fmt::format("The following argument was not expected: {}", word));
      continue;
    }
    std::string_view value = word.substr(std::min(name.size() + 1, word.size()));
    if (!flag->type.empty()) {
      if (!given.insert(name).second) refuse(fmt::format("{}: At Most 1 required but received 2", name));
      const bool has_value = word.size() > name.size();
      if (!has_value && ++i == words.size()) {
        refuse(fmt::format("{}: 1 required {} missing", name, flag->type));
        break;
      }
      if (!has_value) value = words[i];
    }
    if (const std::string reason = flag->take(value); !reason.empty()) refuse(fmt::format("{}: {}", name, reason));
  }
  return first_error;
}

std::string complete_options(Arguments& arguments) {
  SimulateOptions& options = arguments.options;
  options.shrink = !arguments.no_shrink;
  options.specification = !arguments.no_specification;
  if (arguments.placement && arguments.no_placement) return "Give only one of --placement and --no-placement.";
  if (arguments.placement || arguments.no_placement) options.placement = arguments.placement;
  options.hosts = options.hosts || arguments.placement;
  if (arguments.html == "") arguments.html.reset();
  if (arguments.seed) {
    if (options.seeds || options.minutes || arguments.first)
      return "--seed is one run. Do not combine it with --seeds, --first or --minutes.";
    options.first_seed = *arguments.seed;
    options.seeds = 1;
  } else if (arguments.trace || arguments.html || arguments.events) {
    return "--trace, --html and --events need --seed.";
  }
  if (arguments.first) options.first_seed = *arguments.first;
  if (arguments.faults) options.faults = items_of(*arguments.faults);
  if (!arguments.events) return {};
  options.only_events.emplace();
  for (const std::string& item : items_of(*arguments.events)) {
    const auto number = base::parse_number<std::uint64_t>(item);
    if (!number) return "--events takes numbers separated by commas.";
    options.only_events->push_back(*number);
  }
  return {};
}

std::string help_of_flags() {
  Arguments unused;
  std::string text;
  for (const Flag& flag : flags_into(unused)) {
    const std::string usage = fmt::format("{}{} {}", flag.name == "--help" ? "-h," : "", flag.name, flag.type);
    text += fmt::format("  {:<28}{}\n", usage, flag.help);
  }
  return text;
}

std::string shell_quoted(std::string_view word) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("_-+./,:@").find(c) != std::string_view::npos;
  };
  if (!word.empty() && std::all_of(word.begin(), word.end(), is_plain)) return std::string(word);
  std::string quoted = "'";
  for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + "'";
}

}  // namespace libraft::testkit
