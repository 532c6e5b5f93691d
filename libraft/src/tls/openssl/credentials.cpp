#include "tls/openssl/credentials.hpp"

#include "threads/thread_pool.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <system_error>

namespace libraft::tls {
namespace {

Validity::Seconds seconds_now() {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

/// OpenSSL has no words for the errors of the system.
std::string cannot_use(const char* option, const std::string& file, std::error_code error) {
  if (!std::ifstream(file)) error = {errno, std::generic_category()};
  return fmt::format("`tls.{}` is \"{}\", which cannot be used: {}", option, file, error.message());
}

}  // namespace

bool has_name(X509* certificate, const std::string& name) {
  // OpenSSL would take an empty name, or one that begins with a dot, as a pattern.
  if (certificate == nullptr || name.empty() || name.front() == '.') return false;
  constexpr unsigned kFlags = X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
  return X509_check_host(certificate, name.data(), name.size(), kFlags, nullptr) == 1;
}

std::string Credentials::load() {
  namespace ssl = asio::ssl;
  stamps_ = stamps();
  const TlsFiles& files = settings_.files;
  ssl::context context(ssl::context::tls);
  SSL_CTX* const handle = context.native_handle();
  SSL_CTX_set_min_proto_version(handle, TLS1_3_VERSION);
  // Each connection proves who it is, so none continues the session of another one.
  SSL_CTX_set_session_cache_mode(handle, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(handle, 0);
  // The authorities in `ca` are trusted by themselves, also if they are intermediate ones.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(handle), X509_V_FLAG_PARTIAL_CHAIN);
  std::error_code error;
  // OpenSSL would ask for a password on the terminal.
  context.set_password_callback([](std::size_t, ssl::context::password_purpose) { return std::string(); }, error);
  if (settings_.demands_certificate) {
    context.set_verify_mode(ssl::verify_peer | ssl::verify_fail_if_no_peer_cert, error);
    if (context.load_verify_file(files.ca, error); error) return cannot_use("ca", files.ca, error);
  }
  if (context.use_certificate_chain_file(files.certificate, error); error) {
    return cannot_use("certificate", files.certificate, error);
  }
  if (context.use_private_key_file(files.key, ssl::context::pem, error); error) {
    return cannot_use("key", files.key, error);
  }
  // OpenSSL has compared the two only if they have the same algorithm.
  if (SSL_CTX_check_private_key(handle) != 1) {
    ERR_clear_error();
    return fmt::format("`tls.key` is \"{}\", which does not belong to the certificate", files.key);
  }
  if (settings_.name && !has_name(SSL_CTX_get0_certificate(handle), settings_.name())) {
    return fmt::format("the certificate \"{}\" does not contain the DNS name of this node, \"{}\"", files.certificate,
                       settings_.name());
  }
  const Validity validity = validity_of(handle);
  if (context_ && problem_of_time().empty()) {
    if (std::string problem = problem_of_time(validity); !problem.empty()) return problem;
  }
  context_.emplace(std::move(context));
  validity_ = validity;
  ends_ = validity.ends;
  warn_at_ = {};
  return {};
}

asio::ssl::context& Credentials::current() {
  const threads::ThreadPool::Blocking blocking;  // on the files
  if (stamps() != stamps_) reload();
  return *context_;
}

/// Files that could not be used are tried again: neither new permissions nor the clock change their stamps.
void Credentials::tend() {
  {
    const threads::ThreadPool::Blocking blocking;  // on the files
    if (stamps() != stamps_ || !problem_.empty()) reload();
  }
  warn_of_end();
}

std::chrono::system_clock::time_point Credentials::expiry() const {
  // The year 9999 stands for "never" (RFC 5280, §4.1.2.5), and is beyond the range of the clock.
  return std::min(ends_.load(), std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::time_point::max()));
}

std::string Credentials::problem_of_time() const {
  return problem_of_time(validity_);
}

std::string Credentials::problem_of_time(const Validity& validity) const {
  const Seconds now = seconds_now();
  if (validity.contains(now)) return {};
  return fmt::format("the certificate \"{}\" or its authority {}", settings_.files.certificate,
                     now < validity.begins ? "is not valid yet" : "has expired");
}

std::array<Credentials::Stamp, 3> Credentials::stamps() const {
  const auto stamp = [](const std::string& file) {
    std::error_code ignored;
    return Stamp{std::filesystem::last_write_time(file, ignored), std::filesystem::file_size(file, ignored)};
  };
  return {stamp(settings_.files.certificate), stamp(settings_.files.key), stamp(settings_.files.ca)};
}

void Credentials::reload() {
  const std::string before = std::exchange(problem_, load());
  if (problem_.empty()) {
    settings_.log(LogLevel::info, "new connections use the changed TLS files");
  } else if (problem_ != before) {
    settings_.log(LogLevel::error, "the TLS files have changed, but the old ones stay in use: " + problem_);
  }
}

/// Warns daily in the last 30 days. Short-lived certificates are usually renewed before their last quarter.
void Credentials::warn_of_end() {
  const Seconds now = seconds_now();
  const std::chrono::seconds left = validity_.ends - now;
  const auto notice = std::min<std::chrono::seconds>(std::chrono::days(30), (validity_.ends - validity_.begins) / 4);
  if (now < warn_at_ || left > std::max(notice, std::chrono::seconds(0))) return;
  const std::string& file = settings_.files.certificate;
  warn_at_ = now + std::chrono::days(1);
  if (left.count() <= 0) {
    return settings_.log(LogLevel::error,
                         fmt::format("the certificate \"{}\" or its authority has expired, so no new connection "
                                     "succeeds. Renew the files; no restart is needed",
                                     file));
  }
  warn_at_ = std::min(warn_at_, validity_.ends);
  settings_.log(LogLevel::warning, fmt::format("the certificate \"{}\" or its authority expires in {:.1f} hours. Renew "
                                               "the files; no restart is needed",
                                               file, static_cast<double>(left.count()) / 3600));
}

}  // namespace libraft::tls

std::string libraft::check_tls_files(const TlsFiles& files, const std::string& name) {
  tls::Credentials::Settings settings{files, !files.ca.empty()};
  if (!name.empty()) settings.name = [&name] { return name; };
  tls::Credentials credentials(std::move(settings));
  const std::string problem = credentials.load();
  return problem.empty() ? credentials.problem_of_time() : problem;
}

void libraft::allow_intermediates(SSL_CTX* context, const TlsFiles& files) {
  if (context == nullptr) return;
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  // After a failure, the server refuses the handshake.
  if (!files.certificate.empty() && SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1) {
    ERR_clear_error();
  }
}
