#include "proto/access/messages.h"

#include <functional>

#include "crypto/sign.h"
#include "proto/control/fields.h"
#include "proto/control/signing.h"

namespace ginnel::access {
namespace {

template <class Word>
void write_words(Writer& w, const std::vector<Word>& words) {
  w.u16le(static_cast<std::uint16_t>(words.size()));
  for (const Word& word : words) control::write_text8(w, std::invoke(&Word::text, word));
}

void write_rules(Writer& w, const Rules& rules) {
  w.u16le(static_cast<std::uint16_t>(rules.size()));
  for (const Rule& rule : rules) {
    write_words(w, rule.from);
    write_words(w, rule.to);
    write_words(w, rule.what);
  }
}

// A word has one encoding, since the signature is checked over bytes that are written again.
template <class Word>
std::optional<Word> read_word(Reader& r) {
  const std::string_view text = text_of(control::read_text8(r));
  auto word = Word::parse(text);
  return word && std::invoke(&Word::text, *word) == text ? word : std::nullopt;
}

template <class Word>
bool read_words(Reader& r, std::vector<Word>& out) {
  for (std::size_t count = r.u16le(); count > 0; --count) {
    auto word = read_word<Word>(r);
    if (!word) return false;
    out.push_back(*std::move(word));
  }
  return true;
}

bool read_rules(Reader& r, Rules& out) {
  const std::size_t before = r.remaining();
  const std::size_t count = r.u16le();
  if (count > kRulesMax) return false;
  out.resize(count);
  const auto read = [&](Rule& rule) {
    return read_words(r, rule.from) && read_words(r, rule.to) && read_words(r, rule.what);
  };
  return std::ranges::all_of(out, read) && before - r.remaining() <= kRulesBytesMax;
}

ByteVector to_sign(const SignedRules& rules, const crypto::NetworkPublic& network) {
  return control::signed_message("ginnel rules v1",
                                 {network.bytes(), control::unsigned_bytes(rules)});
}

}  // namespace

bool fits(const Rules& rules) {
  ByteVector room(kRulesBytesMax);
  Writer w(room);
  write_rules(w, rules);
  return w.ok() && rules.size() <= kRulesMax;
}

void SignedRules::sign_with(const crypto::NetworkSecret& key) {
  signature = crypto::sign(key, to_sign(*this, crypto::public_of(key)));
}

bool SignedRules::is_signed_by(const crypto::NetworkPublic& network) const {
  return crypto::verify(network, to_sign(*this, network), signature);
}

Result<SignedRules, control::Drop> parse_signed_rules(ConstBytes body) {
  if (body.size() > SignedRules::kBytesMax) return Fail(control::Drop::kTooLong);
  Reader r(body);
  SignedRules out;
  out.version = r.u64le();
  if (!read_rules(r, out.confirmed)) return control::refused(r);
  out.trial_seconds = r.u32le();
  if (out.trial_seconds > kTrialSecondsMax) return control::refused(r);
  if (!read_rules(r, out.on_trial)) return control::refused(r);
  out.signature = control::read_key<crypto::Signature>(r);
  out.left_ms = r.u32le();
  if (out.left_ms > out.trial_seconds * 1000) return control::refused(r);
  return control::finish(r, std::move(out));
}

void encode_unsigned(const SignedRules& message, Writer& w) {
  write_rules(w.u64le(message.version), message.confirmed);
  write_rules(w.u32le(message.trial_seconds), message.on_trial);
}

void encode(const SignedRules& message, Writer& w) {
  encode_unsigned(message, w);
  w.put(message.signature.bytes()).u32le(message.left_ms);
}

Result<Denied, control::Drop> parse_denied(ConstBytes body) {
  Reader r(body);
  const auto set = static_cast<Set>(r.u8());
  const auto use = read_word<What>(r);
  if (!use || (set != Set::kNetwork && set != Set::kOwn)) return control::refused(r);
  return control::finish(r, Denied{set, *use});
}

void encode(const Denied& message, Writer& w) {
  control::write_text8(w.u8(static_cast<std::uint8_t>(message.set)), message.use.text());
}

}  // namespace ginnel::access
