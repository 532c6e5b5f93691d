#include "tls/openssl/credentials.hpp"

#include "threads/thread_pool.hpp"
#include "tls/openssl/certificates.hpp"
#include "tls/refusals.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::tls {

Credentials::Credentials(Use use, Log log)
    : port_{std::move(use)}, renewal_(Renewal::of(port_.use.files)), log_(std::move(log)) {}

Credentials::~Credentials() {
  renewal_->remove(port_);
}

std::string Credentials::load() {
  std::string problem = renewal_->add(port_);
  reported_ = renewal_->report().number;
  return problem;
}

std::shared_ptr<Context> Credentials::current() {
  {
    const threads::ThreadPool::Blocking blocking;  // on the files
    renewal_->look_for_changes();
  }
  log_news();
  return in_use();
}

void Credentials::tend() {
  {
    const threads::ThreadPool::Blocking blocking;  // on the files
    renewal_->tend();
  }
  log_news();
}

std::chrono::system_clock::time_point Credentials::expiry() const {
  // The year 9999 stands for "never" (RFC 5280, §4.1.2.5), and is beyond the range of the clock.
  return std::min(in_use()->validity.ends,
                  std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::time_point::max()));
}

void Credentials::log_news() {
  const std::lock_guard lock(mutex_);
  const Renewal::Report report = renewal_->report();
  if (std::exchange(reported_, report.number) != report.number) log_(report.level, report.line);
  const std::shared_ptr<Context> context = in_use();
  if (described_.lock() != context) {
    described_ = context;
    warn_at_ = {};
    for (const auto& [flaw, sentence] : context->lasting_flaws) {
      log_(LogLevel::error, sentence + ". Replace the files; no restart is needed");
    }
    for (const std::string& sentence : context->findings.warnings) log_(LogLevel::warning, sentence);
  }
  warn_of_end(context->validity);
}

/// Warns daily in the last 30 days. Short-lived certificates are usually renewed before their last quarter.
void Credentials::warn_of_end(const Validity& validity) {
  const Validity::Seconds now = Validity::now();
  const std::chrono::seconds left = validity.ends - now;
  const auto notice = std::min<std::chrono::seconds>(std::chrono::days(30), (validity.ends - validity.begins) / 4);
  if (now < warn_at_ || left > std::max(notice, std::chrono::seconds(0))) return;
  const std::string& file = port_.use.files.certificate;
  warn_at_ = now + std::chrono::days(1);
  if (left.count() <= 0) {
    return log_(LogLevel::error, fmt::format("the certificate \"{}\" or its CA has expired, so no new connection "
                                             "succeeds. Renew the files; no restart is needed",
                                             file));
  }
  warn_at_ = std::min(warn_at_, validity.ends);
  log_(LogLevel::warning, fmt::format("the certificate \"{}\" or its CA expires in {:.1f} hours. Renew the "
                                      "files; no restart is needed",
                                      file, static_cast<double>(left.count()) / 3600));
}

long Reverification::check(const SSL* connection) {
  if (result_ != X509_V_OK || !context_->is_replaced) return result_;
  context_ = credentials_.in_use();
  const std::unique_ptr<X509, decltype(&X509_free)> shown(SSL_get_peer_certificate(connection), &X509_free);
  if (!shown) return result_;
  SSL_CTX* const handle = context_->ssl.native_handle();
  const Holder holder = SSL_is_server(connection) != 0 ? Holder::client : Holder::server;
  const Verdict verdict = verify(handle, shown.get(), SSL_get_peer_cert_chain(connection), holder);
  result_ = verdict.error;
  // A connection has the role of its handshake, so it must end if a new authority makes it read-only.
  if (result_ == X509_V_OK && is_read_only(handle, verdict.chain.get()) && !is_read_only(connection)) {
    result_ = X509_V_ERR_CERT_REJECTED;
  }
  if (result_ != X509_V_OK && SSL_is_server(connection) != 0) {
    count(result_ == X509_V_ERR_CERT_REVOKED ? Refusal::revoked : Refusal::invalid);
  }
  return result_;
}

}  // namespace libraft::tls
