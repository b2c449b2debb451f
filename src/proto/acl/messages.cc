#include "proto/acl/messages.h"

#include <functional>

#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::acl {
namespace {

template <class Selector>
void write_selectors(Writer& w, const std::vector<Selector>& selectors) {
  w.u16le(static_cast<std::uint16_t>(selectors.size()));
  for (const Selector& selector : selectors)
    wire::write_text8(w, std::invoke(&Selector::text, selector));
}

void write_rules(Writer& w, const Rules& rules) {
  w.u16le(static_cast<std::uint16_t>(rules.size()));
  for (const Rule& rule : rules) {
    write_selectors(w, rule.from);
    write_selectors(w, rule.to);
    write_selectors(w, rule.what);
  }
}

// Requires canonical text, because signatures are verified over the re-encoded bytes.
template <class Selector>
std::optional<Selector> read_selector(Reader& r) {
  const std::string_view text = as_string_view(wire::read_text8(r));
  auto selector = Selector::parse(text);
  return selector && std::invoke(&Selector::text, *selector) == text ? selector : std::nullopt;
}

template <class Selector>
bool read_selectors(Reader& r, std::vector<Selector>& out) {
  for (std::size_t count = r.u16le(); count > 0; --count) {
    auto selector = read_selector<Selector>(r);
    if (!selector) return false;
    out.push_back(*std::move(selector));
  }
  return true;
}

bool read_rules(Reader& r, Rules& out) {
  const std::size_t before = r.remaining();
  const std::size_t count = r.u16le();
  if (count > kRulesMax) return false;
  out.resize(count);
  const auto read = [&](Rule& rule) {
    return read_selectors(r, rule.from) && read_selectors(r, rule.to) &&
           read_selectors(r, rule.what);
  };
  return std::ranges::all_of(out, read) && before - r.remaining() <= kRulesBytesMax;
}

}  // namespace

bool within_size_limits(const Rules& rules) {
  ByteVector buffer(kRulesBytesMax);
  Writer w(buffer);
  write_rules(w, rules);
  return w.ok() && rules.size() <= kRulesMax;
}

Result<NetworkPolicy, wire::Drop> parse_network_policy(ConstBytes body) {
  if (body.size() > NetworkPolicy::kBytesMax) return Fail(wire::Drop::kTooLong);
  Reader r(body);
  NetworkPolicy out;
  if (!read_rules(r, out.rules)) return wire::parse_error(r);
  return wire::finish(r, std::move(out));
}

void encode(const NetworkPolicy& message, Writer& w) { write_rules(w, message.rules); }

Result<Denied, wire::Drop> parse_denied(ConstBytes body) {
  Reader r(body);
  const auto set = static_cast<RuleSource>(r.u8());
  const auto service = read_selector<Service>(r);
  if (!service || (set != RuleSource::kNetwork && set != RuleSource::kLocal))
    return wire::parse_error(r);
  return wire::finish(r, Denied{set, *service});
}

void encode(const Denied& message, Writer& w) {
  wire::write_text8(w.u8(static_cast<std::uint8_t>(message.set)), message.service.text());
}

}  // namespace ginnel::acl
