#include "local_api/doc/codec.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "base/bytes.h"
#include "base/join_text.h"
#include "base/printable.h"
#include "base/rfc3339.h"
#include "crypto/base64.h"
#include "local_api/doc/json_util.h"

namespace ginnel::doc {
namespace {

using nlohmann::json;
using Form = Field::Form;

constexpr int kVersion = 1;

enum class KeyOrder : std::uint8_t { kSorted, kListed };

bool is_empty_value(std::string_view text) {
  constexpr std::string_view kEmpty[] = {"null", "false", "0", "0.0", "\"\"", "[]", "{}"};
  return std::ranges::count(kEmpty, text) > 0;
}

std::string json_string(std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain)) return '"' + std::string(text) + '"';
  return dump(json(text));
}

// Returns false for large payloads that JSON escaping (up to 6x) would inflate more than base64.
bool is_compact_as_json(std::string_view data) {
  constexpr std::size_t kSmallBytes = std::size_t{64} << 10;
  if (data.size() <= kSmallBytes) return true;
  constexpr std::string_view kShortEscapes = "\"\\\b\t\n\f\r";
  std::size_t overhead = 0;
  for (const char c : data) {
    if (kShortEscapes.find(c) != kShortEscapes.npos) {
      overhead += 1;
    } else if (static_cast<unsigned char>(c) < ' ') {
      overhead += 5;
    }
  }
  return overhead <= data.size() / 3;
}

class Encoder final : public Coder {
 public:
  // Sets `is_lossy`, if given, when it replaces invalid UTF-8.
  explicit Encoder(KeyOrder order, bool* is_lossy = nullptr) : order_(order), is_lossy_(is_lossy) {}

  std::string encode(Field value) && {
    value.visit(*this, value.value);
    if (items_.empty()) return std::move(text_);
    const bool is_object = text_ == "{}";
    if (is_object && order_ == KeyOrder::kSorted) std::sort(items_.begin(), items_.end());
    std::string out(1, text_.front());
    for (const auto& [key, item] : items_) {
      if (is_object) out += quote(key) + ':';
      out += item;
      out += ',';
    }
    out.back() = text_.back();
    return out;
  }

  bool is_decoding() const override { return false; }
  void reject(std::string_view) override {}
  void scalar(bool& value) override { text_ = value ? "true" : "false"; }
  void scalar(double& value) override { text_ = dump(json(value)); }
  void scalar(std::string& value) override { text_ = quote(value); }
  void scalar(std::int64_t& value) override { text_ = std::to_string(value); }
  void scalar(std::uint64_t& value) override { text_ = std::to_string(value); }
  void scalar(Raw& value) override { text_ = value.json; }

  std::size_t begin_array() override {
    text_ = "[]";
    return 0;
  }

  void element(std::size_t, Field value) override {
    items_.emplace_back("", Encoder(order_, is_lossy_).encode(value));
  }

  std::map<std::string, std::string> begin_map() override {
    text_ = "{}";
    return {};
  }

  void field(std::string_view key, Field value) override {
    text_ = "{}";
    if (value.form == Form::kFlattened) return value.visit(*this, value.value);
    std::string item = Encoder(order_, is_lossy_).encode(value);
    if (value.form == Form::kOmitNull && item == "null") return;
    if (value.form == Form::kOmitEmpty && is_empty_value(item)) return;
    if (value.form == Form::kOrNull && is_empty_value(item)) item = "null";
    items_.emplace_back(key, std::move(item));
  }

 private:
  std::string quote(std::string_view text) const {
    if (is_lossy_ && !is_utf8(text)) *is_lossy_ = true;
    return json_string(text);
  }

  KeyOrder order_;
  bool* is_lossy_;
  std::string text_ = "null";                               // a scalar, or a container's brackets
  std::vector<std::pair<std::string, std::string>> items_;  // a container's keys and values
};

class Decoder final : public Coder {
 public:
  Decoder(const json& input, Strings strings, UnknownKeys unknown)
      : input_(input), strings_(strings), unknown_(unknown) {}

  // Returns the first problem, such as ".peers[2].name must be a string", or an empty string.
  std::string decode(Field value, std::initializer_list<std::string_view> tolerated = {}) && {
    if (!input_.is_null()) value.visit(*this, value.value);
    if (problem_.empty() && unknown_ == UnknownKeys::kRefused && input_.is_object())
      check_keys(tolerated);
    return std::move(problem_);
  }

  bool is_decoding() const override { return true; }

  void reject(std::string_view expected) override {
    if (problem_.empty()) problem_ = " must be " + std::string(expected);
  }

  void scalar(bool& value) override {
    if (expect(input_.is_boolean(), "true or false")) input_.get_to(value);
  }

  void scalar(double& value) override {
    if (expect(input_.is_number(), "a number")) input_.get_to(value);
  }

  void scalar(std::string& value) override {
    if (expect(input_.is_string(), "a string")) value = filtered(input_.get<std::string>());
  }

  void scalar(std::int64_t& value) override {
    if (!expect(input_.is_number_integer(), "an integer")) return;
    input_.get_to(value);
    if (input_.is_number_unsigned() && value < 0) reject("a smaller integer");
  }

  void scalar(std::uint64_t& value) override {
    if (!expect(input_.is_number_integer(), "an integer")) return;
    if (expect(input_.get<double>() >= 0, "0 or more")) input_.get_to(value);
  }

  void scalar(Raw& value) override {
    value.json = filtered(dump(input_));
    unknown_ = UnknownKeys::kIgnored;
  }

  std::size_t begin_array() override {
    return expect(input_.is_array(), "an array") ? input_.size() : 0;
  }

  void element(std::size_t index, Field value) override {
    if (!problem_.empty()) return;
    problem_ = Decoder(input_[index], strings_, unknown_).decode(value);
    if (!problem_.empty()) problem_ = '[' + std::to_string(index) + ']' + problem_;
  }

  std::map<std::string, std::string> begin_map() override {
    std::map<std::string, std::string> out;
    if (!expect(input_.is_object(), "an object")) return out;
    for (const auto& entry : input_.items()) out[entry.key()] = filtered(entry.key());
    return out;
  }

  void field(std::string_view key, Field value) override {
    if (!expect(input_.is_object(), "an object")) return;
    if (value.form == Form::kFlattened) return value.visit(*this, value.value);
    if (unknown_ == UnknownKeys::kRefused) known_.emplace(key);
    problem_ = Decoder(child(input_, key), strings_, unknown_).decode(value);
    if (!problem_.empty()) problem_ = '.' + printable(key) + problem_;
  }

 private:
  // Returns true if decoding continues.
  bool expect(bool condition, std::string_view expected) {
    if (!condition) reject(expected);
    return problem_.empty();
  }

  void check_keys(std::initializer_list<std::string_view> tolerated) {
    constexpr std::size_t kNamedMax = 8, kNameBytesMax = 64;
    std::vector<std::string> names;
    for (const auto& entry : input_.items()) {
      if (names.size() < kNamedMax && !known_.contains(entry.key()) &&
          !std::ranges::contains(tolerated, entry.key()))
        names.push_back(printable(entry.key().substr(0, kNameBytesMax)));
    }
    if (names.empty()) return;
    problem_ = " has unknown fields: " + join_text(names, ", ") + "; it takes " +
               (known_.empty() ? "none" : join_text(known_, ", "));
  }

  std::string filtered(std::string text) const {
    return strings_ == Strings::kPrintable ? printable(text) : std::move(text);
  }

  const json& input_;
  Strings strings_;
  UnknownKeys unknown_;
  std::set<std::string> known_;
  std::string problem_;
};

std::string problem_text(const std::string& problem) {
  return problem.starts_with('.') ? problem.substr(1) : "the document" + problem;
}

Field with_form(Field field, Form form) {
  field.form = form;
  return field;
}

std::string encode_with_version(Field document, KeyOrder order) {
  Encoder encoder(order);
  encoder.field("v", kVersion);
  return std::move(encoder).encode(document);
}

}  // namespace

Field or_null(Field field) { return with_form(field, Form::kOrNull); }
Field omit_empty(Field field) { return with_form(field, Form::kOmitEmpty); }
Field omit_null(Field field) { return with_form(field, Form::kOmitNull); }
Field flatten(Field field) { return with_form(field, Form::kFlattened); }

void Entry::assign(std::string_view name, Field value) {
  key = name;
  json = encode_request(value);
  if (value.form == Form::kOrNull && is_empty_value(json)) json = "null";
}

bool is_utf8(std::string_view text) {
  try {
    (void)json(text).dump();
    return true;
  } catch (const json::type_error&) {
    return false;
  }
}

Entry bytes_entry(const std::string& key, std::string_view bytes) {
  if (is_compact_as_json(bytes) && is_utf8(bytes)) return {key, bytes};
  return {key + "_b64", crypto::to_base64(bytes_of(bytes))};
}

void describe(Coder& coder, bool& value) { coder.scalar(value); }
void describe(Coder& coder, double& value) { coder.scalar(value); }
void describe(Coder& coder, std::string& value) { coder.scalar(value); }
void describe(Coder& coder, Raw& value) { coder.scalar(value); }

void describe(Coder& coder, Payload& value) {
  if (value.bytes && !coder.is_decoding()) {
    Entry entry = bytes_entry("data", *value.bytes);
    return coder.field(entry.key, Raw{std::move(entry.json)});
  }
  std::optional<std::string> base64;
  coder.field("data", omit_null(value.bytes));
  coder.field("data_b64", omit_null(base64));
  if (value.bytes || !base64) return;
  const auto bytes = crypto::from_base64(*base64);
  if (!bytes) return coder.reject("an object with valid base64 in data_b64");
  value.bytes = as_string_view(*bytes);
}

void describe(Coder& coder, Object& value) {
  if (coder.is_decoding()) return;
  coder.begin_map();
  for (const Entry& entry : value) coder.field(entry.key, Raw{entry.json});
}

void describe(Coder& coder, Id& value) {
  if (!coder.is_decoding() && value.is_nil()) return;
  std::string text = value.text();
  coder.scalar(text);
  if (!coder.is_decoding()) return;
  const auto id = Id::parse(text);
  if (!id) return coder.reject("an Id");
  value = *id;
}

void describe(Coder& coder, Nanoseconds& value) {
  constexpr double kSecondsMax = 4e9;  // leaves room to add an Instant
  double seconds = to_seconds(value);
  coder.scalar(seconds);
  if (!coder.is_decoding()) return;
  if (std::abs(seconds) > kSecondsMax) return coder.reject("a shorter duration");
  value = std::chrono::round<Nanoseconds>(std::chrono::duration<double>(seconds));
}

void describe(Coder& coder, Wall& value) {
  std::string text = rfc3339(value);
  coder.scalar(text);
  if (!coder.is_decoding()) return;
  const auto time = parse_rfc3339(text);
  if (!time) return coder.reject("an RFC 3339 time");
  value = *time;
}

void describe(Coder& coder, std::chrono::system_clock::time_point& value) {
  using Clock = std::chrono::system_clock;
  Wall wall{Nanoseconds(value.time_since_epoch()).count()};
  describe(coder, wall);
  if (!coder.is_decoding()) return;
  value = Clock::time_point(std::chrono::duration_cast<Clock::duration>(Nanoseconds(wall.ns)));
}

std::string encode(Field document) { return encode_with_version(document, KeyOrder::kSorted); }

std::string encode_output(Field document) {
  return encode_with_version(document, KeyOrder::kListed);
}

std::string encode_request(Field document) { return Encoder(KeyOrder::kListed).encode(document); }

std::optional<std::string> encode_lossless(Field document) {
  bool is_lossy = false;
  std::string text = Encoder(KeyOrder::kListed, &is_lossy).encode(document);
  if (is_lossy) return std::nullopt;
  return text;
}

json to_tree(Field document) { return json::parse(encode_request(document), nullptr, false); }

Result<void, Error> decode_into(Field document, std::string_view text, Strings strings) {
  const json input = json::parse(text, nullptr, false);
  const std::string problem = Decoder(input, strings, UnknownKeys::kIgnored).decode(document);
  if (problem.empty()) return {};
  return Fail(Error{Errc::kInternal, "the daemon's response is malformed: " + problem_text(problem),
                    "restart the daemon if it runs another version"});
}

Result<void, Error> decode_request_into(Field document, const json& body, UnknownKeys unknown) {
  // Any request may have a version and Credentials, which are decoded separately.
  const std::string problem = Decoder(body, Strings::kVerbatim, unknown)
                                  .decode(document, {"v", "passphrase", "new_passphrase"});
  if (problem.empty()) return {};
  return Fail(Error{Errc::kUsage, "the request is malformed: " + problem_text(problem), ""});
}

}  // namespace ginnel::doc
