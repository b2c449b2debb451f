// A minimal sans-I/O HTTP/1.1 client for the local API.
//
//   send(format_request(request));
//   ResponseReader reader;
//   reader.feed(received);
//   while (auto text = reader.next()) handle(*text);  // the body, or each streamed line
//   if (reader.error()) ...
//
// Buffers at most kBodyBytesMax plus the last feed().
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/http/parser.h"

namespace ginnel::local_api {

// kNotesHeader requests progress notes, which arrive in kNoteHeader of 1xx responses.
inline constexpr std::string_view kNotesHeader = "Ginnel-Notes";
inline constexpr std::string_view kNoteHeader = "Ginnel-Note";

struct HttpRequest {
  std::string method;
  std::string target;
  std::string body = {};
};
std::string format_request(const HttpRequest& request, bool with_notes = false);

// Format and parse the marker that replaces lines dropped for a slow reader. The marker is not
// acknowledged.
std::string missed_document(std::size_t lines);
std::optional<std::size_t> parse_missed_lines(std::string_view document);

class ResponseReader {
 public:
  // The daemon never exceeds these limits.
  static constexpr std::size_t kHeadBytesMax = http::kHeadBytesMax;
  static constexpr std::size_t kBodyBytesMax = std::size_t{64} << 20;

  void feed(std::string_view bytes) { parser_.feed(bytes); }
  // Returns the body or the next streamed line. Returns nullopt if more input is needed,
  // is_complete() is true or error() is set.
  std::optional<std::string> next();
  // Returns true once a 200 status was received.
  bool has_started();
  bool is_complete() const { return parser_.is_done(); }
  // The daemon's error, or kInternal for a malformed response.
  const std::optional<Error>& error() const { return error_; }

  std::vector<std::string> take_notes() { return std::exchange(notes_, {}); }
  // Returns and resets the number of lines dropped before the last one returned.
  std::size_t take_missed() { return std::exchange(missed_, 0); }

  // Prepares for the next response on the same connection.
  void reset();

 private:
  const http::Head* final_head();

  http::ResponseParser parser_{kBodyBytesMax};
  std::optional<Error> error_;
  std::vector<std::string> notes_;
  std::size_t missed_ = 0;
};

}  // namespace ginnel::local_api
