// Converts the documents of the local API between plain structs and JSON.
//
//   struct Link {
//     std::string via;
//     std::optional<Nanoseconds> rtt;
//     GINNEL_FIELDS((via, or_null), rtt)
//   };
//   encode(Link{.rtt = 250ms});  // {"rtt":0.25,"v":1,"via":null}
//   const Result<Link, Error> link = decode<Link>(text);
//
// A type whose members need converting gets a hand-written overload of describe().
//
// To tolerate other versions, decoding ignores unknown keys, and a missing or null value leaves the
// member at its default. A value of the wrong type is an error. Encoding replaces invalid UTF-8.
// Nothing throws. Members are type-erased so that only codec.cc instantiates the JSON library.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <boost/preprocessor/facilities/overload.hpp>
#include <boost/preprocessor/punctuation/remove_parens.hpp>
#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>
#include <concepts>
#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/instant.h"

// Lists the members of a struct, each in one of three ways:
//   member                  the key is the member's name
//   (member, form)          the same, with or_null, omit_empty, omit_null or flatten
//   (member, form, "key")   under another key; the form may also be as_is
#define GINNEL_FIELDS(...) \
  void describe(::ginnel::doc::Coder& coder) { GINNEL_EACH_FIELD((*this), __VA_ARGS__) }

// The same for a type that is declared elsewhere.
#define GINNEL_FIELDS_OF(Type, ...) \
  inline void describe(::ginnel::doc::Coder& coder, Type& it) { GINNEL_EACH_FIELD(it, __VA_ARGS__) }

// Expands each item of the list to one call of Coder::field().
#define GINNEL_EACH_FIELD(object, ...) \
  BOOST_PP_SEQ_FOR_EACH(GINNEL_FIELD_ITEM, object, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__))
#define GINNEL_FIELD_ITEM(depth, object, item) GINNEL_FIELD(object, BOOST_PP_REMOVE_PARENS(item))
#define GINNEL_FIELD(...) BOOST_PP_OVERLOAD(GINNEL_FIELD_, __VA_ARGS__)(__VA_ARGS__)
#define GINNEL_FIELD_2(object, member) coder.field(#member, object.member);
#define GINNEL_FIELD_3(object, member, form) GINNEL_FIELD_4(object, member, form, #member)
#define GINNEL_FIELD_4(object, member, form, key) \
  coder.field(key, ::ginnel::doc::form(object.member));

namespace ginnel::doc {

class Coder;

// A reference to a value of any type that has a describe() overload.
struct Field {
  enum class Form : std::uint8_t { kPlain, kOrNull, kOmitEmpty, kOmitNull, kFlattened };

  // Only decoding writes through the reference, and it starts from a mutable document.
  template <class T>
  Field(const T& target) : value(const_cast<T*>(&target)), visit(&visit_as<T>) {}

  template <class T>
  static void visit_as(Coder& coder, void* target) {
    describe(coder, *static_cast<T*>(target));
  }

  void* value;
  void (*visit)(Coder&, void*);
  Form form = Form::kPlain;
};

// The empty values are null, false, 0, "", [] and {}.
Field or_null(Field field);     // encodes an empty value as null
Field omit_empty(Field field);  // omits the key of an empty value
Field omit_null(Field field);   // omits the key of an unset optional
Field flatten(Field field);     // puts a struct's fields into the enclosing object
inline Field as_is(Field field) { return field; }

// Any JSON value, as text.
struct Raw {
  std::string json = "null";
};

// A flattened field for bytes: `data` if they are compact as a JSON string, otherwise `data_b64`.
struct Payload {
  std::optional<std::string> bytes;
};

// A key and its encoded value.
struct Entry {
  template <class T>
  Entry(std::string_view name, const T& value) {
    if constexpr (std::convertible_to<const T&, std::string_view>) {
      assign(name, std::string(value));
    } else {
      assign(name, value);
    }
  }
  void assign(std::string_view name, Field value);

  std::string key;
  std::string json;
};
// For output that no C++ code reads, and that therefore needs no struct. Decoding skips it.
using Object = std::vector<Entry>;

bool is_utf8(std::string_view text);
// Returns `key` with the bytes if they are compact as a JSON string, otherwise `key`_b64.
Entry bytes_entry(const std::string& key, std::string_view bytes);

// With kPrintable, decoding escapes control characters in strings and map keys, for printing.
enum class Strings : std::uint8_t { kVerbatim, kPrintable };

// Encodes or decodes one JSON value. A describe() overload must not modify what it encodes.
class Coder {
 public:
  virtual bool is_decoding() const = 0;
  // Fails the decoding because the value is not what is `expected`, such as "a string".
  virtual void reject(std::string_view expected) = 0;

  virtual void scalar(bool& value) = 0;
  virtual void scalar(double& value) = 0;
  virtual void scalar(std::string& value) = 0;
  virtual void scalar(std::int64_t& value) = 0;
  virtual void scalar(std::uint64_t& value) = 0;
  virtual void scalar(Raw& value) = 0;

  // Returns the size of the array being decoded, or 0.
  virtual std::size_t begin_array() = 0;
  virtual void element(std::size_t index, Field value) = 0;
  // Returns the keys of the object being decoded, each with its form for Strings.
  virtual std::map<std::string, std::string> begin_map() = 0;
  virtual void field(std::string_view key, Field value) = 0;

 protected:
  ~Coder() = default;
};

void describe(Coder& coder, bool& value);
void describe(Coder& coder, double& value);
void describe(Coder& coder, std::string& value);
void describe(Coder& coder, Raw& value);
void describe(Coder& coder, Payload& value);
void describe(Coder& coder, Object& value);
void describe(Coder& coder, Id& value);                                     // null if nil
void describe(Coder& coder, Nanoseconds& value);                            // in seconds
void describe(Coder& coder, Wall& value);                                   // RFC 3339
void describe(Coder& coder, std::chrono::system_clock::time_point& value);  // RFC 3339

template <class T>
auto describe(Coder& coder, T& value) -> decltype(value.describe(coder)) {
  value.describe(coder);
}

template <std::integral T>
void describe(Coder& coder, T& value) {
  std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t> wide = value;
  coder.scalar(wide);
  if (!coder.is_decoding()) return;
  value = static_cast<T>(wide);
  if (value != wide) coder.reject("a smaller integer");
}

template <class T>
void describe(Coder& coder, std::optional<T>& value) {
  if (coder.is_decoding()) value = T{};
  if (value) describe(coder, *value);
}

template <class T>
void describe(Coder& coder, std::vector<T>& values) {
  const std::size_t size = coder.begin_array();
  if (coder.is_decoding()) values = std::vector<T>(size);
  for (std::size_t i = 0; i < values.size(); ++i) coder.element(i, values[i]);
}

template <class T, class Less>
void describe(Coder& coder, std::map<std::string, T, Less>& values) {
  for (const auto& [key, name] : coder.begin_map()) coder.field(key, values[name]);
  if (coder.is_decoding()) return;
  for (const auto& [key, value] : values) coder.field(key, value);
}

// For an enum with the values 0 to `last`. An unknown name leaves the default.
template <class Enum>
void describe_enum(Coder& coder, Enum& value, std::string_view (*name_of)(Enum), Enum last) {
  std::string name(name_of(value));
  coder.scalar(name);
  if (!coder.is_decoding()) return;
  for (int i = 0; i <= static_cast<int>(last); ++i) {
    if (name_of(static_cast<Enum>(i)) == name) value = static_cast<Enum>(i);
  }
}

// A response of the daemon: adds "v":1 and sorts the keys.
std::string encode(Field document);
// A command's own --json output: "v":1, then the keys as listed.
std::string encode_output(Field document);
// A request body, or any other value: only the keys as listed.
std::string encode_request(Field document);
// Like encode_request(), but returns nullopt instead of replacing invalid UTF-8.
std::optional<std::string> encode_lossless(Field document);
// For embedding in a document that is built as a tree. Adds no version.
nlohmann::json to_tree(Field document);

// Errors: kInternal, which names the offending key.
Result<void, Error> decode_into(Field document, std::string_view text, Strings strings);
// A change must not succeed without a part that its caller has misspelled.
enum class UnknownKeys : std::uint8_t { kRefused, kIgnored };
// Errors: kUsage, which names the offending key.
Result<void, Error> decode_request_into(Field document, const nlohmann::json& body,
                                        UnknownKeys unknown);

template <class Document>
Result<Document, Error> decode(std::string_view text, Strings strings = Strings::kVerbatim) {
  Document out{};
  if (const auto done = decode_into(out, text, strings); !done) return Fail(done.error());
  return out;
}

// Decodes the result of a call, or passes on its error.
template <class Document>
Result<Document, Error> decode_response(const Result<std::string, Error>& response,
                                        Strings strings = Strings::kVerbatim) {
  if (!response) return Fail(response.error());
  return decode<Document>(*response, strings);
}

template <class Document>
Result<Document, Error> decode_request(const nlohmann::json& body,
                                       UnknownKeys unknown = UnknownKeys::kRefused) {
  Document out{};
  if (const auto done = decode_request_into(out, body, unknown); !done) return Fail(done.error());
  return out;
}

}  // namespace ginnel::doc
