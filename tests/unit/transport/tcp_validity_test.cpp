// Certificates that end, and authorities below a root.
#include "support/certificates.hpp"
#include "unit/transport/tcp_fixture.hpp"

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

using namespace libraft;
using namespace libraft::test;

namespace {

struct Issue {
  std::string name;       ///< of the files, and the DNS name
  std::string authority;  ///< the name of its files
  int days = 10;
  bool is_authority = false;
  std::string unit = "nodes";  ///< the organizational unit
};

/// Makes a certificate in the folder of `files`. Returns its files, with `authority` as the trusted one.
TlsFiles issue(const TlsFiles& files, const Issue& what) {
  const std::string folder = std::filesystem::path(files.ca).parent_path().string();
  const std::string extension =
      what.is_authority ? "basicConstraints=critical,CA:TRUE" : "subjectAltName=DNS:" + what.name;
  // The key stays, so that a single rename replaces the certificate.
  const std::string command =
      "cd '" + folder + "' && n=" + what.name + " a=" + what.authority +
      " && { [ -e $n.key ] || openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 -out $n.key; }"
      " && echo " +
      extension + " >$n.ext && openssl req -new -key $n.key -subj /OU=" + what.unit +
      "/CN=$n |"
      " openssl x509 -req -CA $a.pem -CAkey $a.key -set_serial 7 -extfile $n.ext -out $n.new -days " +
      std::to_string(what.days) + " 2>/dev/null && mv $n.new $n.pem";
  REQUIRE(std::system(command.c_str()) == 0);  // NOLINT(bugprone-command-processor,cert-env33-c,concurrency-mt-unsafe)
  return {folder + "/" + what.name + ".pem", folder + "/" + what.name + ".key", folder + "/" + what.authority + ".pem"};
}

TcpOptions options_with(const TlsFiles& files) {
  TcpOptions options;
  options.tls = files;
  return options;
}

}  // namespace

TEST_CASE("an expired certificate never displaces a working one") {
  const Certificates certificates("1");
  const TlsFiles files = issue(certificates.of("1"), {"1", "ca"});
  TellingSink sink;
  const auto transport = tcp_transport({.listen = "127.0.0.1:0", .tls = files});
  REQUIRE_FALSE(transport->start({kTcpCluster, {}, {1}, {1}}, sink));
  const auto days_left = [&] {
    const auto end = transport->certificate_expiry();
    return end ? std::chrono::round<std::chrono::days>(*end - std::chrono::system_clock::now()).count() : -1;
  };
  CHECK(days_left() == 10);
  issue(files, {"1", "ca", 0});
  CHECK(sink.wait([](const Told& told) { return told.lines_with("or its CA has expired") == 1; }));
  CHECK(days_left() == 10);
  issue(files, {"1", "ca", 20});
  CHECK(sink.wait([](const Told& told) { return told.lines_with("new connections use the changed") == 1; }));
  CHECK(days_left() == 20);
}

TEST_CASE("a node says that its certificate has expired") {
  const Certificates certificates("1");
  TcpNode node(1, options_with(issue(certificates.of("1"), {"1", "ca", 0})));
  CHECK(node.sink.wait([](const Told& told) { return told.lines_with("has expired, so no new connection") == 1; }));
}

TEST_CASE("an intermediate authority is trusted, and its siblings are not") {
  const Certificates certificates("1");
  const TlsFiles root = certificates.of("1");
  issue(root, {"ours", "ca", 10, true});
  issue(root, {"theirs", "ca", 10, true});
  TcpNode first(1, options_with(issue(root, {"1", "ours"})));
  TcpNode second(2, options_with(issue(root, {"2", "ours"})));
  second.know({1});
  second.send(1, heartbeat());
  CHECK(first.sink.wait([](const Told& told) { return !told.messages.empty(); }));

  TlsFiles foreign = issue(root, {"3", "theirs"});
  foreign.ca = std::filesystem::path(root.ca).replace_filename("ours.pem").string();
  TcpNode third(3, options_with(foreign));
  third.know({1});
  CHECK(first.sink.wait([](const Told& told) { return told.lines_with("its certificate was refused") > 0; }));
  CHECK(first.sink.told().messages.size() == 1);
}

TEST_CASE("a read-only certificate is not that of a node, and neither is one that it has signed") {
  const Certificates certificates("1");
  const TlsFiles root = certificates.of("1");
  TcpNode first(1, options_with(root));
  TlsFiles files = issue(root, {.name = "2", .authority = "ca", .unit = "Read_Only"});
  if (GENERATE(false, true)) {
    const TlsFiles signer = issue(root, {"monitoring", "ca", 10, true, "read-only"});
    issue(root, {"2", "monitoring"});
    std::ofstream(files.certificate, std::ios::app) << std::ifstream(signer.certificate).rdbuf();
  }
  CHECK_THAT(check_tls_files(files, "2"), contains_text("is read-only"));
  const std::uint64_t refused = tls_refusals().read_only;
  TcpNode second(2, options_with(files));
  first.know({2});
  second.know({1});
  second.send(1, heartbeat());
  CHECK(first.sink.wait([](const Told& told) { return told.lines_with("its certificate is read-only") >= 2; }));
  CHECK(first.sink.told().messages.empty());
  CHECK(first.sink.told().count(2, PeerEvent::reachable) == 0);
  CHECK(tls_refusals().read_only > refused);
}

TEST_CASE("a peer below a read-only authority is refused if the whole chain is trusted") {
  const Certificates certificates("1");
  const TlsFiles root = certificates.of("1");
  const TlsFiles upper = issue(root, {"monitoring", "ca", 10, true, "read-only"});
  const TlsFiles lower = issue(root, {"issuing", "monitoring", 10, true});
  TlsFiles files = issue(root, {"2", "issuing"});
  files.ca = root.ca;
  std::ofstream(root.ca, std::ios::app) << std::ifstream(upper.certificate).rdbuf()
                                        << std::ifstream(lower.certificate).rdbuf();
  CHECK_THAT(check_tls_files(files, "2"), contains_text("has a CA that is read-only"));
  TcpNode first(1, options_with(root));
  TcpNode second(2, options_with(files));
  second.know({1});
  second.send(1, heartbeat());
  CHECK(first.sink.wait([](const Told& told) { return told.lines_with("its certificate is read-only") > 0; }));
  CHECK(first.sink.told().messages.empty());
}

TEST_CASE("a node that requires the mark of an administrator accepts only peers that have it") {
  const Certificates certificates("3");
  const TlsFiles unmarked = certificates.of("3");
  TlsFiles files = issue(unmarked, {.name = "1", .authority = "ca", .unit = "administrator"});
  files.require_administrator_mark = true;
  TcpNode first(1, options_with(files));
  TcpNode third(3, options_with(unmarked));
  third.know({1});
  third.send(1, heartbeat());
  CHECK(first.sink.wait([](const Told& told) { return told.lines_with("it lacks OU=administrator") > 0; }));
  CHECK(first.sink.told().messages.empty());
  TcpNode second(2, options_with(issue(unmarked, {.name = "2", .authority = "ca", .unit = "Administrator"})));
  second.know({1});
  second.send(1, heartbeat());
  CHECK(first.sink.wait([](const Told& told) { return !told.messages.empty(); }));
}

TEST_CASE("nodes that trust only each other start and renew, although they do not trust themselves") {
  const Certificates ours("1");
  const Certificates theirs("2");
  TcpNode first(1, options_with({ours.of("1").certificate, ours.of("1").key, theirs.of("2").ca}));
  CHECK(first.sink.wait([](const Told& told) { return told.lines_with("is not accepted by the CAs") == 1; }));
  issue(ours.of("1"), {"1", "ca"});
  CHECK(first.sink.wait([](const Told& told) { return told.lines_with("new connections use the changed") == 1; }));
  TcpNode second(2, options_with({theirs.of("2").certificate, theirs.of("2").key, ours.of("1").ca}));
  second.know({1});
  second.send(1, heartbeat());
  CHECK(first.sink.wait([](const Told& told) { return !told.messages.empty(); }));
}
