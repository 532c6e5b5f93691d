#include "tls/openssl/renewal.hpp"

#include "platform/paths.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <system_error>

namespace libraft::tls {
namespace {

/// Each port asks once a second. One attempt serves all of them.
constexpr std::chrono::milliseconds kRetryPause{750};

/// Returns the first flaw that `next` would add. Some setups work despite a flaw, and must still be able to renew.
std::string added_flaw(const Use& use, const Context& present, const Context& next) {
  const std::map<Flaw, std::string> known = flaws_of(present, use);
  if (known.contains(Flaw::time)) return {};
  for (const auto& [flaw, sentence] : flaws_of(next, use)) {
    // A node must obey the revocation of its own certificate, because a thief can use that as a client.
    const bool is_own_revocation = flaw == Flaw::revoked && next.pem.certificate == present.pem.certificate;
    if (!known.contains(flaw) && !is_own_revocation) return sentence;
  }
  return {};
}

}  // namespace

std::shared_ptr<Renewal> Renewal::of(const TlsFiles& files) {
  static std::mutex mutex;
  static std::map<std::pair<std::string, std::string>, std::weak_ptr<Renewal>> all;
  const std::lock_guard lock(mutex);
  std::erase_if(all, [](const auto& each) { return each.second.expired(); });
  std::weak_ptr<Renewal>& known = all[{files.certificate, files.key}];
  std::shared_ptr<Renewal> renewal = known.lock();
  if (!renewal) known = renewal = std::make_shared<Renewal>();
  return renewal;
}

std::string Renewal::add(Port& port) {
  const std::lock_guard lock(files_mutex_);
  if (ports_.empty()) {
    stamps_.clear();
    problem_.clear();
  } else if (stamps() != stamps_) {
    reload();
  }
  Stamps added = stamps_of(port.use.files);
  Pem pem;
  std::string problem;
  if (ports_.empty()) {
    problem = read_certificate_and_key(port.use, pem);
  } else {
    pem = {ports_.front()->context->pem.certificate, ports_.front()->context->pem.key, {}};
  }
  for (const Port* other : ports_) {
    if (pem.ca.empty() && other->use.files.ca == port.use.files.ca) pem.ca = other->context->pem.ca;
  }
  if (problem.empty() && pem.ca.empty()) problem = read_authorities(port.use, pem);
  if (!problem.empty()) return problem;
  const auto context = make_context(port.use, std::move(pem));
  if (!context) return context.error().reason;
  port.context = *context;
  stamps_.merge(added);
  ports_.push_back(&port);
  return {};
}

void Renewal::remove(Port& port) {
  const std::lock_guard lock(files_mutex_);
  std::erase(ports_, &port);
  const std::string& ca = port.use.files.ca;
  const auto reads_it = [&ca](const Port* other) {
    return other->use.files.ca == ca || other->use.files.certificate == ca;
  };
  if (std::none_of(ports_.begin(), ports_.end(), reads_it)) stamps_.erase(ca);
}

void Renewal::look_for_changes() {
  const std::lock_guard lock(files_mutex_);
  if (stamps() != stamps_) reload();
}

void Renewal::tend() {
  const std::lock_guard lock(files_mutex_);
  if (stamps() != stamps_ || (!problem_.empty() && std::chrono::steady_clock::now() >= retry_at_)) reload();
}

std::shared_ptr<Context> Renewal::context_of(const Port& port) const {
  const std::lock_guard lock(mutex_);
  return port.context;
}

Renewal::Report Renewal::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

Renewal::Stamps Renewal::stamps_of(const TlsFiles& files) {
  Stamps found;
  for (const std::string* file : {&files.certificate, &files.key, &files.ca}) {
    std::error_code ignored;
    const std::filesystem::path path = platform::path_of(*file);
    found[*file] = {std::filesystem::last_write_time(path, ignored), std::filesystem::file_size(path, ignored)};
  }
  return found;
}

Renewal::Stamps Renewal::stamps() const {
  Stamps found;
  for (const Port* port : ports_) found.merge(stamps_of(port->use.files));
  return found;
}

void Renewal::reload() {
  // After an exception, tend() tries again.
  const std::string problem_before = std::exchange(problem_, "the files were not read to their end");
  stamps_ = stamps();
  retry_at_ = std::chrono::steady_clock::now() + kRetryPause;
  const std::size_t revocations_before = revocations();
  std::vector<Pem> pems;
  std::string problem = read_all_authorities(pems);
  Pem own;
  if (problem.empty()) problem = read_certificate_and_key(ports_.front()->use, own);
  if (problem.empty()) problem = switch_to(own, pems);
  if (problem.empty()) {
    const std::size_t count = revocations();
    std::string line = "new connections use the changed TLS files";
    if (count != revocations_before)
      line += fmt::format(", which revoke {} certificate{}", count, count == 1 ? "" : "s");
    publish(count == revocations_before ? LogLevel::info : LogLevel::warning, std::move(line));
  } else if (switch_usable_authorities()) {
    publish(LogLevel::error, "changed CAs and revocations are in use, but the other TLS files are not: " + problem);
  } else if (problem != problem_before) {
    publish(LogLevel::error, "the TLS files have changed, but the old ones stay in use: " + problem);
  }
  problem_ = std::move(problem);
}

/// Adds an element for each port. Reads each file once, because it may change again meanwhile.
std::string Renewal::read_all_authorities(std::vector<Pem>& pems) const {
  std::map<std::string, Pem> read;
  for (const Port* port : ports_) {
    Pem& pem = read[port->use.files.ca];
    if (std::string problem = pem.ca.empty() ? read_authorities(port->use, pem) : ""; !problem.empty()) return problem;
    pems.push_back(pem);
  }
  return {};
}

/// Takes over each changed file `ca` by itself, because no other file may hold up a revocation. Returns false if it has
/// taken none.
bool Renewal::switch_usable_authorities() {
  bool has_switched = false;
  for (const Port* port : ports_) {
    Pem read;
    if (!read_authorities(port->use, read).empty() || read.ca.empty() || read.ca == port->context->pem.ca) continue;
    std::vector<Pem> pems;
    pems.reserve(ports_.size());
    for (const Port* each : ports_)
      pems.push_back(each->use.files.ca == port->use.files.ca ? read : each->context->pem);
    if (switch_to(Pem(port->context->pem), std::move(pems)).empty()) has_switched = true;
  }
  return has_switched;
}

/// Switches all ports to the certificate and key in `own` and to their authorities in `pems`, or none.
std::string Renewal::switch_to(const Pem& own, std::vector<Pem> pems) {
  std::vector<std::shared_ptr<Context>> contexts;
  for (std::size_t i = 0; i < ports_.size(); ++i) {
    const Port& port = *ports_[i];
    const auto context = make_context(port.use, {own.certificate, own.key, std::move(pems[i].ca)});
    if (!context) return context.error().reason;
    if (std::string flaw = added_flaw(port.use, *port.context, **context); !flaw.empty()) return flaw;
    contexts.push_back(*context);
  }
  const std::lock_guard lock(mutex_);
  for (std::size_t i = 0; i < ports_.size(); ++i) {
    ports_[i]->context.swap(contexts[i]);
    contexts[i]->is_replaced = true;
  }
  return {};
}

std::size_t Renewal::revocations() const {
  std::map<std::string, std::size_t> of_files;
  for (const Port* port : ports_) {
    std::size_t& count = of_files[port->use.files.ca];
    count = std::max(count, port->context->findings.revocations);
  }
  std::size_t sum = 0;
  for (const auto& [file, count] : of_files) sum += count;
  return sum;
}

void Renewal::publish(LogLevel level, std::string line) {
  const std::lock_guard lock(mutex_);
  report_ = {report_.number + 1, level, std::move(line)};
}

}  // namespace libraft::tls
