#include "node/routes/offer_book.h"

#include "proto/control/identity.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

std::uint64_t guest_bit(std::size_t guest) { return std::uint64_t{1} << guest; }

// The guests of `after` that were granted in `before`, with the same name and addresses.
std::uint64_t still_granted(const control::Offer& before, const control::Offer& after) {
  std::uint64_t out = 0;
  for (std::size_t i = 0; i < after.guests.size(); ++i) {
    const auto old = std::ranges::find(before.guests, after.guests[i].name, &control::Guest::name);
    if (old == before.guests.end() || old->addresses != after.guests[i].addresses) continue;
    const auto place = static_cast<std::size_t>(old - before.guests.begin());
    if (before.granted & guest_bit(place)) out |= guest_bit(i);
  }
  return out;
}

}  // namespace

bool OfferBook::put(const Id& node, control::Offer offer) {
  const control::Offer* held = find(node);
  if (held && offer.serial <= held->serial) {
    if (offer.signature == held->signature) entries_[node].vouched |= offer.granted;
    return true;
  }
  const std::size_t bytes = control::to_bytes(offer).size();
  const std::size_t total = bytes_ + bytes - (held ? entries_[node].bytes : 0);
  if (total > kBytesMax) return false;
  bytes_ = total;
  const std::uint64_t vouched = offer.granted;
  offer.granted = held ? still_granted(*held, offer) : 0;
  entries_[node] = {std::move(offer), vouched, ++version_, bytes};
  return true;
}

void OfferBook::erase_if(const std::function<bool(const Id&)>& is_gone) {
  version_ += std::erase_if(entries_, [&](const auto& entry) {
    if (!is_gone(entry.first)) return false;
    bytes_ -= entry.second.bytes;
    return true;
  });
}

GuestList OfferBook::grant(const std::function<bool(const KnownGuest&)>& is_possible) {
  GuestList out;
  std::map<Id, std::uint64_t> granted;
  const auto add = [&](const Id& node, const control::Offer& offer, std::uint64_t which) {
    for (std::size_t i = 0; i < offer.guests.size(); ++i) {
      if ((which & guest_bit(i)) == 0) continue;
      const KnownGuest guest{offer.guests[i], node};
      if (is_possible(guest) && out.add(guest)) granted[node] |= guest_bit(i);
    }
  };
  for (const auto& [node, entry] : entries_) add(node, entry.offer, entry.offer.granted);
  for (auto& [node, entry] : entries_) {
    add(node, entry.offer, entry.vouched & ~entry.offer.granted);
    if (entry.offer.granted != granted[node]) entry.version = ++version_;
    entry.offer.granted = granted[node];
  }
  return out;
}

const control::Offer* OfferBook::find(const Id& node) const {
  const auto found = entries_.find(node);
  return found == entries_.end() ? nullptr : &found->second.offer;
}

std::vector<const OfferBook::Entry*> OfferBook::since(std::uint64_t version) const {
  std::vector<const Entry*> out;
  for (const auto& [node, entry] : entries_) {
    if (entry.version > version) out.push_back(&entry);
  }
  std::ranges::sort(out, {}, &Entry::version);
  return out;
}

ByteVector OfferBook::write() const {
  ByteVector out(bytes_ + entries_.size() * sizeof(std::uint16_t));
  Writer w(out);
  for (const auto& [node, entry] : entries_)
    control::write_blob16(w, control::to_bytes(entry.offer));
  return out;
}

void OfferBook::read(ConstBytes stored, const crypto::NetworkPublic& network) {
  Reader r(stored);
  while (const auto offer = control::parse_offer(control::read_blob16(r))) {
    const Id node = control::derive_id(network, offer->role, offer->identity);
    if (!control::verify_offer(*offer, network) || !put(node, *offer)) return;
    entries_[node].offer.granted = offer->granted;
  }
}

}  // namespace ginnel::node
