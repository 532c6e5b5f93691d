#include <libraft/http/read_parameters.hpp>

#include <libraft/http/typed_input.hpp>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace libraft::http {
namespace {

/// Returns the name in lower case, and without the signs that separate its words.
std::string letters_of(std::string_view name) {
  std::string letters = in_lower_case(name);
  std::erase_if(letters, [](char c) { return c < 'a' || c > 'z'; });
  return letters;
}

/// Returns true if the first words of the name are "max age". A name such as `maxAgents` belongs to the service.
bool names_max_age(std::string_view name) {
  const std::string letters = letters_of(name);
  if (!letters.starts_with("maxage")) return false;
  const std::string_view rest = name.substr(name.find_first_of("eE") + 1);
  return letters == "maxagems" || rest.empty() || rest.front() < 'a' || rest.front() > 'z';
}

/// Ignoring such a parameter would give the client an older answer than it has asked for.
bool is_misspelled_in(const HttpRequest& request, std::string_view name, bool (*means_it)(std::string_view)) {
  return std::ranges::any_of(request.query,
                             [&](const auto& each) { return each.first != name && means_it(each.first); });
}

std::optional<HttpReply> read_max_age(const HttpRequest& request, ReadOptions& options) {
  if (request.query.contains("consistency")) {
    return error_reply(400, "bad_max_age", "Send either maxAgeMs or consistency.");
  }
  const std::string text(unwrapped(request.parameter("maxAgeMs")));
  std::uint32_t age_ms = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), age_ms);
  if (error != std::errc() || end != text.data() + text.size()) {
    return error_reply(400, "bad_max_age", "maxAgeMs must be a whole number of milliseconds, up to 4294967295.");
  }
  options.consistency = Consistency::linearizable;
  options.max_age = std::chrono::milliseconds(age_ms);
  return std::nullopt;
}

}  // namespace

std::optional<HttpReply> read_consistency(const HttpRequest& request, ReadOptions& options) {
  if (is_misspelled_in(request, "consistency",
                       [](std::string_view name) { return letters_of(name) == "consistency"; })) {
    return error_reply(400, "bad_consistency", "Write the name of the parameter as consistency.");
  }
  if (is_misspelled_in(request, "maxAgeMs", &names_max_age)) {
    return error_reply(400, "bad_max_age",
                       "Write the name of the parameter as maxAgeMs. Its value is in milliseconds.");
  }
  if (request.query.contains("maxAgeMs")) return read_max_age(request, options);
  if (!request.query.contains("consistency")) return std::nullopt;
  const std::string consistency = in_lower_case(request.parameter("consistency"));
  if (consistency != "local" && consistency != "linearizable") {
    return error_reply(400, "bad_consistency", "The consistency must be local or linearizable.");
  }
  options.consistency = consistency == "local" ? Consistency::local : Consistency::linearizable;
  return std::nullopt;
}

}  // namespace libraft::http
