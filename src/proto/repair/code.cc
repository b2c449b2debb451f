#include "proto/repair/code.h"

#include <algorithm>
#include <cstring>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/fec/gf256.h"

namespace ginnel::repair {
namespace {

constexpr std::uint32_t kCodePlaceMask = Frame::kPlaces - 1;
constexpr std::size_t kCountMax =
    240;  // so that what is missing is still in the other end's window
constexpr std::size_t kCodedHeaderBytes = Frame::kHeaderBytes + 1;
// No packet comes so many places late. One that seems to is new: places begin anew at 0.
constexpr std::uint32_t kLateMax = 1 << 16;
// A row takes terms over from others. With more than the window has places it is never solved.
constexpr std::size_t kTermsMax = SourceWindow::kPlaces;
// Steps of work, see Decoder::work.
constexpr std::int64_t kWorkOfTerm = 6;
constexpr std::int64_t kWorkOfRow = 16;
constexpr std::int64_t kComparedInStep = 16;

// What the packet at `place` is multiplied with in the coded packet with this number: never 0.
fec::Coefficient factor_of(std::uint32_t number, std::uint32_t place) {
  std::uint32_t x = number * 0x9e3779b1u ^ (place + 1) * 0x85ebca6bu;
  x ^= x >> 15;
  x *= 0x2c1b3c6du;
  x ^= x >> 13;
  return static_cast<fec::Coefficient>(x % 255 + 1);
}

std::uint32_t before(std::uint32_t place, std::size_t by) {
  return (place - static_cast<std::uint32_t>(by)) & kCodePlaceMask;
}

// The size that an IP packet says it has; 0: none.
std::size_t size_of_packet(ConstBytes packet) {
  Reader r(packet);
  const unsigned version = r.u8() >> 4;
  r.take(version == 6 ? 3 : 1);
  const std::size_t size = r.u16be() + (version == 6 ? std::size_t{40} : 0);
  return r.ok() && (version == 4 || version == 6) && size <= packet.size() ? size : 0;
}

}  // namespace

void SourceWindow::add(std::uint32_t place, ConstBytes packet) {
  if (packet.size() > kBytesMax) return;
  symbols_.resize(kPlaces);
  Symbol& symbol = symbols_[place % kPlaces];
  // A packet that was sent again comes so late that its room is taken.
  if (symbol.place != UINT32_MAX && before(symbol.place, place) < kLateMax) return;
  symbol.place = place;
  symbol.bytes.assign(packet.begin(), packet.end());
}

ConstBytes SourceWindow::symbol(std::uint32_t place) const {
  if (symbols_.empty() || symbols_[place % kPlaces].place != place) return {};
  return symbols_[place % kPlaces].bytes;
}

void Encoder::add(std::uint32_t place, ConstBytes packet) {
  count_ = place == ((last_ + 1) & kCodePlaceMask) ? std::min(count_ + 1, kCountMax) : 1;
  if (count_ == 1) window_ = {};  // old packets may have the places of those to come
  last_ = place;
  ++uncovered_;
  window_.add(place, packet);
}

std::size_t Encoder::write(std::uint32_t number, std::uint16_t flow, std::uint8_t run, Bytes out) {
  std::size_t size = 0;
  for (std::size_t i = 0; i < count_; ++i)
    size = std::max(size, window_.symbol(before(last_, i)).size());
  if (size == 0 || out.size() < kCodedHeaderBytes + size) return 0;
  const Bytes sum = out.subspan(kCodedHeaderBytes, size);
  std::ranges::fill(sum, std::byte{0});
  for (std::size_t i = 0; i < count_; ++i) {
    const std::uint32_t place = before(last_, i);
    fec::add_scaled(sum, factor_of(number, place), window_.symbol(place));
  }
  uncovered_ = 0;
  out[Frame::kHeaderBytes] = static_cast<std::byte>(count_);
  Writer w(out);
  Frame{number, flow, run, Order::kCoded, last_, {}}.write_header(w);
  return kCodedHeaderBytes + size;
}

void Decoder::note_newest(std::uint32_t place) {
  if (!newest_ || before(*newest_, place) >= kLateMax) newest_ = place;
}

void Decoder::pay(std::size_t bytes) {
  paid_ = std::min(paid_ + kWorkPerByte * static_cast<std::int64_t>(bytes), work_ + kWorkAhead);
}

void Decoder::add(std::uint32_t place, ConstBytes packet) {
  pay(packet.size());
  window_.add(place, packet);
  note_newest(place);
  if (work_ > paid_ + kWorkAhead) rows_.clear();  // not even the search in them is paid for
  if (rows_.empty()) return;
  // It stands in some sums as missing: they are added anew without it.
  std::vector<Row> changed;
  const auto has_it = [&](const Row& row) {
    return std::ranges::any_of(row.missing, [&](const Term& t) { return t.place == place; });
  };
  for (Row& row : rows_) {
    work_ += std::ssize(row.missing) / kComparedInStep;
    if (has_it(row)) changed.push_back(std::move(row));
  }
  if (changed.empty()) return;
  std::erase_if(rows_, [](const Row& row) { return row.missing.empty(); });
  for (Row& row : changed) {
    if (work_ <= paid_) insert(std::move(row));
  }
  solve();
}

void Decoder::add_coded(const Frame& frame) {
  if (frame.packet.size() < 2 || frame.packet.size() > 1 + SourceWindow::kBytesMax) return;
  const auto count = std::to_integer<std::size_t>(frame.packet[0]);
  pay(frame.packet.size());
  if (count == 0 || count > kCountMax || work_ > paid_) return;
  Row row;
  for (std::size_t i = count; i-- > 0;) {
    const std::uint32_t place = before(frame.place, i);
    row.missing.push_back({place, factor_of(frame.number, place)});
  }
  row.sum.assign(frame.packet.begin() + 1, frame.packet.end());
  note_newest(frame.place);
  insert(std::move(row));
  solve();
}

// Takes out of the sum what is known, and what the other rows stand for.
void Decoder::insert(Row row) {
  work_ += kWorkOfTerm * std::ssize(row.missing);
  const auto is_known = [&](const Term& term) { return !window_.symbol(term.place).empty(); };
  if (std::ranges::all_of(row.missing, is_known)) return;  // as most are, where little is lost
  std::erase_if(row.missing, [&](const Term& term) {
    const ConstBytes symbol = window_.symbol(term.place);
    if (symbol.empty() || symbol.size() > row.sum.size()) return false;
    fec::add_scaled(row.sum, term.factor, symbol);
    return true;
  });
  if (row.missing.size() > kRowsMax) return;  // there will never be enough rows for them
  const auto add_row = [this](Row& to, fec::Coefficient factor, const Row& from) {
    if (to.sum.size() < from.sum.size()) to.sum.resize(from.sum.size());
    fec::add_scaled(to.sum, factor, from.sum);
    for (const Term& term : from.missing) {
      const std::uint8_t more = fec::multiply(term.factor, factor);
      const auto at = std::ranges::find(to.missing, term.place, &Term::place);
      if (at == to.missing.end()) {
        to.missing.push_back({term.place, more});
      } else {
        at->factor ^= more;
      }
    }
    work_ += kWorkOfRow + std::ssize(from.missing) * (1 + std::ssize(to.missing) / kComparedInStep);
    std::erase_if(to.missing, [](const Term& term) { return term.factor == 0; });
  };
  const auto factor_in = [](const Row& in, std::uint32_t place) {
    const auto at = std::ranges::find(in.missing, place, &Term::place);
    return at == in.missing.end() ? std::uint8_t{0} : at->factor;
  };
  for (const Row& other : rows_) {
    const std::uint8_t factor = factor_in(row, other.missing.front().place);
    if (factor != 0) add_row(row, factor, other);
    if (row.missing.size() > kTermsMax) return;
  }
  if (row.missing.empty()) return;  // says nothing new
  const fec::Coefficient scale = fec::inverse(row.missing.front().factor);
  fec::scale(row.sum, scale);
  for (Term& term : row.missing) term.factor = fec::multiply(term.factor, scale);
  for (Row& other : rows_) {
    const std::uint8_t factor = factor_in(other, row.missing.front().place);
    if (factor != 0) add_row(other, factor, row);
  }
  if (rows_.size() == kRowsMax) rows_.erase(rows_.begin());
  rows_.push_back(std::move(row));
}

// A row in which one packet is missing is that packet.
void Decoder::solve() {
  std::erase_if(rows_, [&](const Row& row) {
    if (row.missing.size() > kTermsMax) return true;
    const std::uint32_t place = row.missing.front().place;
    const bool is_old = before(*newest_, place) >= SourceWindow::kPlaces;
    if (is_old || row.missing.size() > 1) return is_old;
    const std::size_t size = size_of_packet(row.sum);
    if (size == 0) return true;
    window_.add(place, ConstBytes(row.sum).first(size));
    recovered_.push_back(place);
    return true;
  });
}

std::optional<Source> Decoder::poll() {
  while (!recovered_.empty()) {
    const std::uint32_t place = recovered_.back();
    recovered_.pop_back();
    const ConstBytes symbol = window_.symbol(place);
    if (!symbol.empty()) return Source{place, symbol};
  }
  return std::nullopt;
}

}  // namespace ginnel::repair
