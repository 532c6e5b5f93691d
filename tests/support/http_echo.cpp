// An HttpServer that answers PUT /echo with the body. It prints its port, and runs until its input ends.
#include <libraft/http/http_server.hpp>

#include <iostream>
#include <limits>
#include <string>

int main() {
  using namespace libraft::readable;
  HttpServer server({});
  server.route("PUT", "/echo", [](const HttpRequest& request, const HttpAnswer& answer) {
    answer(json_reply(200, std::string(request.body)));
  });
  if (server.start()) return 1;
  std::cout << server.port() << '\n' << std::flush;
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
}
