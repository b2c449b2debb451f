#include "daemon/etcd/transport.h"

#include <curl/curl.h>

#include <array>
#include <filesystem>

#include "io/file.h"

namespace ginnel::etcd {
namespace {

// A longer response, or line of a stream, fails the request.
constexpr std::size_t kResponseBytesMax = 8 << 20;
// etcd checks passwords with bcrypt, which is slow by design.
constexpr int kAuthTimeoutFactor = 3;
constexpr std::size_t kFailuresBeforeLogin = 2;

struct Download {
  Transport::LineHandler on_line;  // may be empty
  std::string body{};
};

std::size_t append_response(char* data, std::size_t, std::size_t size, void* context) {
  auto& [on_line, body] = *static_cast<Download*>(context);
  std::size_t end = body.size();
  body.append(data, size);
  for (; on_line && (end = body.find('\n', end)) != std::string::npos; end = 0) {
    if (!on_line(std::string_view(body).substr(0, end))) return 0;
    body.erase(0, end + 1);
  }
  return body.size() > kResponseBytesMax ? 0 : size;
}

int check_canceled(void* flag, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return flag && *static_cast<const std::atomic<bool>*>(flag);
}

// Bad Gateway, Service Unavailable and Gateway Timeout, and the gateway's code for a canceled call.
bool is_unavailable(long status) { return (status >= 502 && status <= 504) || status == 408; }

// A static libcurl knows only the trust store of the distribution that built it. Returns this
// host's if that one is missing, or else an empty string.
std::string fallback_ca_file(CURL* curl) {
  std::error_code error;
  char* built_in = nullptr;
  curl_easy_getinfo(curl, CURLINFO_CAINFO, &built_in);
  if (built_in != nullptr && std::filesystem::exists(built_in, error)) return {};
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt",                 // Debian, Alpine
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL
                           "/etc/ssl/ca-bundle.pem"}) {                          // SUSE
    if (std::filesystem::exists(path, error)) return path;
  }
  return {};
}

class CurlTransport final : public Transport {
 public:
  explicit CurlTransport(Options options) : options_(std::move(options)) {}

  bool configure();
  Result<std::string, Error> call(const Request& request) override;
  Result<void, Error> stream(const Request& request, Nanoseconds duration,
                             const LineHandler& handler) override {
    const auto response = post(request, duration, handler);
    return response ? Result<void, Error>() : Fail(response.error());
  }

 private:
  bool set(CURLoption option, auto value) {
    return curl_easy_setopt(curl_.get(), option, value) == CURLE_OK;
  }
  bool set_file(CURLoption option, const std::string& path) {
    return path.empty() || set(option, path.c_str());
  }
  Result<std::string, Error> post_authenticated(const Request& request);
  Result<void, Error> log_in();
  Result<std::string, Error> post(const Request& request, Nanoseconds timeout,
                                  const LineHandler& on_line = {});
  Error failure(Errc code, const std::string& reason) const {
    return {code, "etcd at " + options_.urls[endpoint_] + ": " + reason,
            "check the etcd cluster and the hub.etcd settings"};
  }

  const Options options_;
  std::size_t endpoint_ = 0;
  std::size_t failures_ = 0;  // consecutive
  bool needs_login_ = true;
  std::string auth_token_;  // valid on all members; empty if authentication is disabled
  std::array<char, CURL_ERROR_SIZE> curl_error_{};
  const std::unique_ptr<CURL, void (*)(CURL*)> curl_{curl_easy_init(), curl_easy_cleanup};
};

bool CurlTransport::configure() {
  if (!curl_) return false;
  if (!options_.ca_file.empty()) set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  const auto ca_file = options_.ca_file.empty() ? fallback_ca_file(curl_.get()) : options_.ca_file;
  // With HTTP/2, a connection to a dead member would be reused after a timeout. QUICK_EXIT keeps a
  // slow DNS lookup from outlasting the timeout.
  return set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1}) && set(CURLOPT_QUICK_EXIT, 1L) &&
         set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2}) && set(CURLOPT_NOSIGNAL, 1L) &&
         set(CURLOPT_PROXY, "") && set(CURLOPT_CA_CACHE_TIMEOUT, 0L) &&
         set(CURLOPT_ERRORBUFFER, curl_error_.data()) &&
         set(CURLOPT_WRITEFUNCTION, append_response) &&
         set(CURLOPT_XFERINFOFUNCTION, check_canceled) &&
         set(CURLOPT_XFERINFODATA, options_.is_canceled) && set(CURLOPT_NOPROGRESS, 0L) &&
         set_file(CURLOPT_CAINFO, ca_file) && set_file(CURLOPT_SSLCERT, options_.cert_file) &&
         set_file(CURLOPT_SSLKEY, options_.key_file);
}

Result<std::string, Error> CurlTransport::call(const Request& request) {
  auto response = post_authenticated(request);
  if (!response) endpoint_ = (endpoint_ + 1) % options_.urls.size();
  // A restored cluster does not reject a later token, but waits until its log has reached it.
  failures_ = response ? 0 : failures_ + 1;
  if (failures_ >= kFailuresBeforeLogin) needs_login_ = true;
  return response;
}

// Tokens expire, and do not survive a restart or a change of roles. The status that reports this
// depends on etcd's version, so any rejection renews the token. All requests are safe to repeat.
Result<std::string, Error> CurlTransport::post_authenticated(const Request& request) {
  if (options_.user.empty()) return post(request, options_.timeout);
  if (!needs_login_) {
    auto response = post(request, options_.timeout);
    if (response || response.error().code != Errc::kDenied) return response;
  }
  const auto done = log_in();
  needs_login_ = !done;
  if (!done) return Fail(done.error());
  return post(request, options_.timeout);
}

Result<void, Error> CurlTransport::log_in() {
  auth_token_.clear();
  const auto file = io::read_file(options_.password_file, {.secret = true});
  if (!file) return Fail(file.error());
  const std::string_view text = as_string_view(*file);
  const auto response =
      post(authenticate(options_.user, text.substr(0, text.find_first_of("\r\n"))),
           options_.timeout * kAuthTimeoutFactor);
  // As with etcd's own client, credentials can be deployed before authentication is enabled.
  if (!response && response.error().text.contains("authentication is not enabled")) return {};
  if (!response) return Fail(response.error());
  auto token = parse_auth_token(*response);
  if (!token) return Fail(failure(Errc::kDenied, "malformed authentication token"));
  auth_token_ = *std::move(token);
  return {};
}

Result<std::string, Error> CurlTransport::post(const Request& request, Nanoseconds timeout,
                                               const LineHandler& on_line) {
  // This header makes a member without a leader fail at once instead of waiting for one.
  const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(
      curl_slist_append(nullptr, "Grpc-Metadata-hasleader: true"), curl_slist_free_all);
  curl_slist_append(headers.get(), "Content-Type: application/json");
  if (!auth_token_.empty())
    curl_slist_append(headers.get(), ("Authorization: " + auth_token_).c_str());
  Download download{on_line};
  std::string& body = download.body;
  set(CURLOPT_URL, (options_.urls[endpoint_] + request.path).c_str());
  set(CURLOPT_HTTPHEADER, headers.get());
  set(CURLOPT_POSTFIELDS, request.body.c_str());
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(timeout / 1ms));
  set(CURLOPT_WRITEDATA, &download);
  if (const CURLcode code = curl_easy_perform(curl_.get()); code != CURLE_OK) {
    if (body.size() > kResponseBytesMax)
      return Fail(failure(Errc::kTooLarge, "response too large"));
    const char* reason = curl_error_[0] != '\0' ? curl_error_.data() : curl_easy_strerror(code);
    return Fail(failure(Errc::kNoQuorum, reason));
  }
  long status = 0;
  curl_easy_getinfo(curl_.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) return std::move(body);
  return Fail(failure(is_unavailable(status) ? Errc::kNoQuorum : Errc::kDenied,
                      parse_error_text(body) + " (HTTP " + std::to_string(status) + ")"));
}

}  // namespace

Result<std::unique_ptr<Transport>, Error> Transport::open(Options options) {
  auto transport = std::make_unique<CurlTransport>(std::move(options));
  if (!transport->configure()) return Fail(Error{Errc::kInternal, "cannot initialize libcurl", ""});
  return std::unique_ptr<Transport>(std::move(transport));
}

}  // namespace ginnel::etcd
