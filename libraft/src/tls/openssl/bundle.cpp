#include "tls/openssl/bundle.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace libraft::tls {
namespace {

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemDashes = "-----";
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// The command `copy` of Windows ends a file with Ctrl-Z.
bool is_pem_blank(char c) {
  return c == ' ' || (c >= '\t' && c <= '\r') || c == '\x1a';
}

/// Also turns each kind of line end into a line feed (RFC 7468, §3), because OpenSSL knows no lone carriage return.
std::string without_indentation(std::string_view lines) {
  std::string text;
  for (const char c : lines) {
    if (!text.ends_with('\n') || !is_pem_blank(c)) text += c == '\r' ? '\n' : c;
  }
  return text + '\n';
}

/// Returns the content of one block of PEM, or an empty string if it is malformed.
std::string der_of(const std::string& pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                     &BIO_free);
  char* label = nullptr;
  char* headers = nullptr;
  unsigned char* bytes = nullptr;
  long size = 0;
  if (!in || PEM_read_bio(in.get(), &label, &headers, &bytes, &size) != 1) return {};
  std::string der(bytes, bytes + size);
  OPENSSL_free(label);
  OPENSSL_free(headers);
  OPENSSL_free(bytes);
  return der;
}

/// Moves an object in DER from the front of `bytes` to `objects`. Returns false if there is none.
template <class Object>
bool take_der(std::string_view& bytes, Object* (*decode)(Object**, const unsigned char**, long),
              std::vector<std::unique_ptr<Object, Bundle::Free>>& objects) {
  if (!bytes.starts_with('\x30')) return false;  // the tag of a SEQUENCE
  const auto* const begin = reinterpret_cast<const unsigned char*>(bytes.data());
  const unsigned char* end = begin;
  std::unique_ptr<Object, Bundle::Free> object(decode(nullptr, &end, static_cast<long>(bytes.size())));
  if (!object) return false;
  objects.push_back(std::move(object));
  bytes.remove_prefix(static_cast<std::size_t>(end - begin));
  return true;
}

/// A part of a file that is unusable, and the field of the Bundle that reports it.
struct BadPart {
  std::string Bundle::*field = nullptr;
  std::string_view what = {};
};

/// Moves the block of PEM at the front of `rest` to `bundle`.
BadPart take_block(std::string_view& rest, Bundle& bundle) {
  const std::string_view named = rest.substr(kPemBegin.size(), 64);
  const std::string label(named.substr(0, named.find(kPemDashes)));
  const std::string last_line = fmt::format("-----END {}-----", label);
  const std::string_view own = rest.substr(0, rest.find(kPemBegin, 1));
  const std::size_t end = own.find(last_line);
  rest.remove_prefix(end == std::string_view::npos ? own.size() : end + last_line.size());
  if (end == std::string_view::npos) return {&Bundle::damage, "a block of PEM without its END line"};
  std::string pem = without_indentation(own.substr(0, end + last_line.size()));
  const bool is_list = label == "X509 CRL";
  const bool has_trust = label == "TRUSTED CERTIFICATE";
  if (!is_list && !has_trust && label != "CERTIFICATE" && label != "X509 CERTIFICATE") {
    bundle.others.push_back({label, std::move(pem)});
    return {};
  }
  const std::string decoded = der_of(pem);
  std::string_view der = decoded;
  if (is_list ? !take_der(der, &d2i_X509_CRL, bundle.lists)
              : !take_der(der, has_trust ? &d2i_X509_AUX : &d2i_X509, bundle.certificates)) {
    return {&Bundle::damage, is_list ? "a malformed revocation list" : "a malformed certificate"};
  }
  return der.empty() ? BadPart{} : BadPart{&Bundle::unread, "a block of PEM with data behind its first object"};
}

/// Tools put any text between the blocks (RFC 7468, §5.2).
BadPart skip_comment(std::string_view& rest) {
  using namespace std::string_view_literals;
  const std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
  rest.remove_prefix(line.size());
  if (line.contains("-\0B\0E\0G\0I\0N"sv)) return {&Bundle::damage, "PEM in UTF-16. Save the file as ASCII"};
  if (std::ranges::any_of(line, [](char c) { return static_cast<unsigned char>(c) < ' ' && !is_pem_blank(c); }))
    return {&Bundle::unread, "binary data that is no complete certificate or revocation list in DER"};
  const bool has_boundary = !line.starts_with('#') && (line.contains("-BEGIN") || line.contains("-END "));
  return has_boundary ? BadPart{&Bundle::unread, "a misplaced BEGIN or END of PEM"} : BadPart{};
}

}  // namespace

Bundle read_bundle(std::string_view bytes) {
  Bundle bundle;
  for (std::string_view rest = bytes; !rest.empty();) {
    const std::string_view before = bytes.substr(0, bytes.size() - rest.size());
    if (is_pem_blank(rest.front()) || rest.front() == '\0' || rest.starts_with(kByteOrderMark)) {
      rest.remove_prefix(rest.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 1);
    } else if (!take_der(rest, &d2i_X509, bundle.certificates) && !take_der(rest, &d2i_X509_CRL, bundle.lists)) {
      const BadPart bad = rest.starts_with(kPemBegin) ? take_block(rest, bundle) : skip_comment(rest);
      if (bad.field == nullptr || !(bundle.*bad.field).empty()) continue;
      bundle.*bad.field = fmt::format("line {} has {}", 1 + std::ranges::count(before, '\n'), bad.what);
    }
  }
  ERR_clear_error();
  return bundle;
}

}  // namespace libraft::tls
