#include "tls/openssl/bundle.hpp"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

namespace libraft::tls {
namespace {

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemDashes = "-----";
constexpr std::size_t kPemLabelBytesMax = 64;
/// Encoders wrap base64 at 60 to 76 columns.
constexpr std::size_t kBase64LineBytesMin = 60;
constexpr std::string_view kBase64Letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
constexpr std::array<std::string_view, 3> kByteOrderMarks{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"};

/// The command `copy` of Windows ends a file with Ctrl-Z.
bool is_pem_blank(char c) {
  return c == ' ' || (c >= '\t' && c <= '\r') || c == '\0' || c == '\x1a';
}

const unsigned char* octets_of(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

/// Returns an empty string if the text is malformed.
std::string decode_pem_body(std::string text) {
  std::erase_if(text, is_pem_blank);
  const std::size_t padding = text.size() - std::min(text.find('='), text.size());
  if (padding > 2 || text.find_first_not_of(kBase64Letters) != std::string::npos) return {};
  std::vector<unsigned char> bytes(text.size());
  const int size = text.empty() ? 0 : EVP_DecodeBlock(bytes.data(), octets_of(text), static_cast<int>(text.size()));
  // EVP_DecodeBlock turns the padding into zeros.
  return size <= 0 ? std::string() : std::string(bytes.begin(), bytes.begin() + (size - static_cast<int>(padding)));
}

/// Also turns each kind of line end into a line feed (RFC 7468, §3), because OpenSSL knows no lone carriage return.
std::string without_indentation(std::string_view lines) {
  std::string text = "\n";
  for (const char c : lines) {
    if (text.back() != '\n' || !is_pem_blank(c)) text += c == '\r' ? '\n' : c;
  }
  return text;
}

/// Moves an object in DER from the front of `bytes` to `objects`. Returns false if there is none.
template <class Object>
bool take_der(std::string_view& bytes, Object* (*decode)(Object**, const unsigned char**, long),
              std::vector<std::unique_ptr<Object, Bundle::Free>>& objects) {
  if (!bytes.starts_with('\x30')) return false;  // the tag of a SEQUENCE
  const unsigned char* end = octets_of(bytes);
  std::unique_ptr<Object, Bundle::Free> object(decode(nullptr, &end, static_cast<long>(bytes.size())));
  if (!object) return false;
  objects.push_back(std::move(object));
  bytes.remove_prefix(static_cast<std::size_t>(end - octets_of(bytes)));
  return true;
}

/// Returns why a line outside the blocks is no comment, or nothing. Tools put any text there (RFC 7468, §5.2).
std::string_view why_no_comment(std::string_view line) {
  constexpr auto kNowhere = std::string_view::npos;
  const auto is_binary = [](char c) { return static_cast<unsigned char>(c) < ' ' && !is_pem_blank(c); };
  if (std::any_of(line.begin(), line.end(), is_binary)) {
    return "binary data that is no complete certificate or revocation list in DER";
  }
  if (line.starts_with('#')) return {};
  if (line.find("-BEGIN") != kNowhere || line.find("-END ") != kNowhere) return "a misplaced BEGIN or END of PEM";
  while (!line.empty() && is_pem_blank(line.back())) line.remove_suffix(1);
  const std::string_view last_word = line.substr(line.find_last_not_of(kBase64Letters) + 1);
  // In base64, DER begins with M and PEM with LS0t. That tells them from a fingerprint, a path or a ruler.
  const bool is_encoded = last_word.starts_with('M') || last_word.starts_with("LS0t");
  return is_encoded && last_word.size() >= kBase64LineBytesMin ? "base64 without a BEGIN line" : "";
}

/// Invariant: `bundle_` accounts for all bytes before `rest_`.
class BundleReader {
 public:
  explicit BundleReader(std::string_view bytes) : rest_(bytes), bytes_(bytes) {}

  Bundle read() && {
    while (skip_blanks()) {
      part_offset_ = bytes_.size() - rest_.size();
      if (take_der(rest_, &d2i_X509, bundle_.certificates) || take_der(rest_, &d2i_X509_CRL, bundle_.lists)) continue;
      const std::string line = take_text(
          [](std::string_view text) { return text.ends_with('\n') || text.ends_with('\r') || text == kPemBegin; });
      if (line == kPemBegin) {
        read_block();
      } else if (const std::string_view why = why_no_comment(line); !why.empty()) {
        note(bundle_.unread, why);
      }
    }
    ERR_clear_error();
    return std::move(bundle_);
  }

 private:
  /// Returns false at the end of the file.
  bool skip_blanks() {
    while (!rest_.empty()) {
      std::size_t size = is_pem_blank(rest_.front()) ? 1 : 0;
      for (const std::string_view mark : kByteOrderMarks) {
        if (rest_.starts_with(mark)) size = mark.size();
      }
      if (size == 0) return true;
      rest_.remove_prefix(size);
    }
    return false;
  }

  /// PEM has only ASCII, so dropping the zeros decodes UTF-16 of either byte order, wherever it begins.
  template <class Predicate>
  std::string take_text(Predicate is_complete) {
    std::string text;
    for (; !rest_.empty() && !is_complete(text); rest_.remove_prefix(1)) {
      if (rest_.front() != '\0') text += rest_.front();
    }
    return text;
  }

  /// Returns the text before the next five dashes, and skips those.
  std::string take_field() {
    std::string field = take_text([](std::string_view text) { return text.ends_with(kPemDashes); });
    field.resize(field.ends_with(kPemDashes) ? field.size() - kPemDashes.size() : 0);
    return field;
  }

  void read_block() {
    const std::string label = take_field();
    const std::string body = take_field();
    if (label.size() > kPemLabelBytesMax || take_field() != "END " + label) {
      note(bundle_.damage, "a block of PEM without its END line");
      return;
    }
    const bool is_list = label == "X509 CRL";
    const bool has_trust = label == "TRUSTED CERTIFICATE";
    if (!is_list && !has_trust && label != "CERTIFICATE" && label != "X509 CERTIFICATE") {
      std::string pem = fmt::format("-----BEGIN {0}-----{1}-----END {0}-----\n", label, without_indentation(body));
      bundle_.others.push_back({label, std::move(pem)});
      return;
    }
    const std::string decoded = decode_pem_body(body);
    std::string_view der = decoded;
    if (is_list ? !take_der(der, &d2i_X509_CRL, bundle_.lists)
                : !take_der(der, has_trust ? &d2i_X509_AUX : &d2i_X509, bundle_.certificates)) {
      note(bundle_.damage, is_list ? "a malformed revocation list" : "a malformed certificate");
    } else if (!der.empty()) {
      note(bundle_.unread, "a block of PEM with data behind its first object");
    }
  }

  void note(std::string& finding, std::string_view what) const {
    if (!finding.empty()) return;
    const std::string_view before = bytes_.substr(0, part_offset_);
    finding = fmt::format("line {} has {}", 1 + std::count(before.begin(), before.end(), '\n'), what);
  }

  std::string_view rest_;
  std::string_view bytes_;
  std::size_t part_offset_ = 0;  // where the present block or line begins
  Bundle bundle_;
};

}  // namespace

Bundle read_bundle(std::string_view bytes) {
  return BundleReader(bytes).read();
}

}  // namespace libraft::tls
