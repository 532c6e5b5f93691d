// The public functions of tls.hpp, and those of client.hpp. They judge files as a Renewal does.
#include <libraft/tls.hpp>

#include "tls/client.hpp"
#include "tls/openssl/certificates.hpp"
#include "tls/openssl/context.hpp"

#include <openssl/err.h>

#include <utility>

namespace libraft {
namespace {

std::string problem_of_files(const TlsFiles& files, tls::Use::Kind kind, const std::string& name) {
  tls::Use use{files, kind, files.ca.empty() ? tls::Use::Demand::nothing : tls::Use::Demand::valid_certificate};
  if (!name.empty()) use.name = name;
  tls::Pem pem;
  std::string problem = tls::read_certificate_and_key(use, pem);
  if (problem.empty()) problem = tls::read_authorities(use, pem);
  if (!problem.empty()) return problem;
  const auto context = tls::make_context(use, std::move(pem));
  if (!context) return context.error().reason;
  const auto flaws = tls::flaws_of(**context, use);
  return flaws.empty() ? std::string() : flaws.begin()->second;
}

std::string load_files_of_client(SSL_CTX* context, const TlsFiles& files, tls::Findings& findings) {
  const tls::Use use{files};
  const bool has_identity = !files.certificate.empty();
  tls::Pem pem;
  std::string problem = has_identity ? tls::read_certificate_and_key(use, pem) : "";
  if (problem.empty() && !files.ca.empty()) problem = tls::read_authorities(use, pem);
  if (problem.empty() && !files.ca.empty()) problem = tls::load_authorities(context, files, pem, findings);
  if (problem.empty() && has_identity) problem = tls::load_identity(context, files, pem, findings);
  ERR_clear_error();
  return problem;
}

}  // namespace

std::string check_tls_files(const TlsFiles& files, const std::string& name) {
  return problem_of_files(files, name.empty() ? tls::Use::Kind::any : tls::Use::Kind::peer, name);
}

std::string check_https_files(const TlsFiles& files) {
  return problem_of_files(files, tls::Use::Kind::server, {});
}

void allow_intermediates(SSL_CTX* context, const TlsFiles& files) {
  if (context == nullptr) return;
  tls::trust_as_nodes_do(context);
  std::string content;
  // After a failure, the server refuses the handshake.
  if (tls::read_pem("certificate", files.certificate, content).empty()) {
    (void)tls::use_chain(context, tls::read_bundle(content));
  }
  if (tls::read_pem("ca", files.ca, content).empty()) {
    const tls::Bundle bundle = tls::read_bundle(content);
    for (const auto& list : bundle.lists) X509_STORE_add_crl(SSL_CTX_get_cert_store(context), list.get());
  }
  ERR_clear_error();
}

tls::ClientCheck tls::check_client_files(const TlsFiles& files) {
  if (files.certificate.empty() && files.ca.empty()) return {};
  asio::ssl::context trial(asio::ssl::context::tls);
  Findings findings;
  std::string problem = load_files_of_client(trial.native_handle(), files, findings);
  if (problem.empty()) problem = files.certificate.empty() ? findings.unread : check_tls_files(files);
  return {std::move(problem), std::move(findings.warnings)};
}

bool tls::load_client_files(SSL_CTX* context, const TlsFiles& files) {
  if (context == nullptr) return false;
  trust_as_nodes_do(context);
  Findings ignored;  // check_client_files() reports them, and so do the ports of a node
  (void)load_files_of_client(context, files, ignored);
  return true;
}

}  // namespace libraft
