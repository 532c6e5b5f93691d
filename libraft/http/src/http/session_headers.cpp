#include <libraft/http/session_headers.hpp>

#include <charconv>

namespace libraft::http {
namespace {

// Returns false unless the header is missing, or is one whole number.
bool read_number_header(const HttpRequest& request, std::string_view name, std::uint64_t& number) {
  const auto values = request.headers(name);
  if (values.size() != 1) return values.empty();
  const char* const end = values[0].data() + values[0].size();
  const auto [stop, error] = std::from_chars(values[0].data(), end, number);
  return error == std::errc() && stop == end;
}

}  // namespace

bool read_session_headers(const HttpRequest& request, SubmitOptions& options) {
  const auto clients = request.headers("X-Client-Id");
  if (clients.empty()) return request.headers("X-Request-Seq").empty() && request.headers("X-Request-Since").empty();
  options.client = clients[0];
  return clients.size() == 1 && !options.client.empty() && options.client.size() <= SubmitOptions::kClientBytesMax &&
         read_number_header(request, "X-Request-Seq", options.sequence) && options.sequence != 0 &&
         read_number_header(request, "X-Request-Since", options.since.value);
}

}  // namespace libraft::http
