#include "local_api/http/http_client.h"

#include <charconv>

#include "base/problem_ids.h"
#include "local_api/http/error_document.h"

namespace ginnel::local_api {
namespace {

constexpr std::string_view kMissed = R"({"v":1,"missed":)";

Error malformed_response() {
  return {Errc::kInternal, "malformed response from the daemon", hints::kCompareVersions};
}

}  // namespace

std::string format_request(const HttpRequest& request, bool with_notes) {
  std::string out = request.method + " " + request.target + " HTTP/1.1\r\nHost: ginnel\r\n";
  out += "Content-Type: application/json\r\n";
  if (with_notes) out += std::string(kNotesHeader) + ": yes\r\n";
  return out + "Content-Length: " + std::to_string(request.body.size()) + "\r\n\r\n" + request.body;
}

std::string missed_document(std::size_t lines) {
  return std::string(kMissed) + std::to_string(lines) + "}";
}

std::optional<std::size_t> parse_missed_lines(std::string_view document) {
  if (!document.starts_with(kMissed)) return std::nullopt;
  const std::string_view number = document.substr(kMissed.size());
  std::size_t lines = 0;
  const auto parsed = std::from_chars(number.data(), number.data() + number.size(), lines);
  return parsed.ec == std::errc{} ? std::optional(lines) : std::nullopt;
}

void ResponseReader::reset() {
  parser_.reset();
  error_.reset();
}

bool ResponseReader::has_started() {
  const http::Head* head = final_head();
  return head != nullptr && head->status == 200;
}

std::optional<std::string> ResponseReader::next() {
  const http::Head* head = final_head();
  if (head == nullptr) return std::nullopt;
  while (auto text = parser_.next_part()) {
    if (head->status != 200) {
      error_ = parse_error_document(*text).value_or(malformed_response());
      return std::nullopt;
    }
    const auto missed = parse_missed_lines(*text);
    if (!missed) return text;
    missed_ += *missed;
  }
  if (parser_.has_failed() || (parser_.is_done() && head->status != 200))
    error_ = malformed_response();
  return std::nullopt;
}

// Skips interim (1xx) responses and collects their notes. Returns null on error or lack of input.
const http::Head* ResponseReader::final_head() {
  if (error_) return nullptr;
  while (const http::Head* head = parser_.head()) {
    if (head->status / 100 != 1) return head;
    if (const auto note = head->field(kNoteHeader)) notes_.emplace_back(*note);
    parser_.reset();
  }
  if (parser_.has_failed()) error_ = malformed_response();
  return nullptr;
}

}  // namespace ginnel::local_api
