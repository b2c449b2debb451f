#include "proto/tunnel_arq/fec_codec.h"

#include <algorithm>
#include <cstring>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/fec/gf256.h"

namespace ginnel::tunnel_arq {
namespace {

constexpr std::uint32_t kFecSeqMask = Frame::kSeqModulus - 1;
constexpr std::size_t kCountMax = 240;  // leaves a margin within the decoder's window
constexpr std::size_t kFecHeaderBytes = Frame::kHeaderBytes + 1;
// A packet that appears later than this is actually new, after a wraparound.
constexpr std::uint32_t kLateMax = 1 << 16;
// Elimination adds terms to an equation; one with more terms than the window size is unsolvable.
constexpr std::size_t kTermsMax = SourceWindow::kCapacity;
// Cost model for FecDecoder::work().
constexpr std::int64_t kWorkPerTerm = 6;
constexpr std::int64_t kWorkPerRow = 16;
constexpr std::int64_t kComparisonsPerStep = 16;

// The pseudorandom, nonzero coefficient of source packet `seq` in repair packet `number`.
fec::Coefficient coefficient_for(std::uint32_t number, std::uint32_t seq) {
  std::uint32_t x = number * 0x9e3779b1u ^ (seq + 1) * 0x85ebca6bu;
  x ^= x >> 15;
  x *= 0x2c1b3c6du;
  x ^= x >> 13;
  return static_cast<fec::Coefficient>(x % 255 + 1);
}

std::uint32_t seq_sub(std::uint32_t seq, std::size_t by) {
  return (seq - static_cast<std::uint32_t>(by)) & kFecSeqMask;
}

// Returns the length from the IP header, or 0 if it is invalid.
std::size_t ip_packet_size(ConstBytes packet) {
  Reader r(packet);
  const unsigned version = r.u8() >> 4;
  r.take(version == 6 ? 3 : 1);
  const std::size_t size = r.u16be() + (version == 6 ? std::size_t{40} : 0);
  return r.ok() && (version == 4 || version == 6) && size <= packet.size() ? size : 0;
}

}  // namespace

void SourceWindow::add(std::uint32_t seq, ConstBytes packet) {
  if (packet.size() > kBytesMax) return;
  symbols_.resize(kCapacity);
  Symbol& symbol = symbols_[seq % kCapacity];
  // A late retransmission must not evict a newer symbol.
  if (symbol.seq != UINT32_MAX && seq_sub(symbol.seq, seq) < kLateMax) return;
  symbol.seq = seq;
  symbol.bytes.assign(packet.begin(), packet.end());
}

ConstBytes SourceWindow::symbol(std::uint32_t seq) const {
  if (symbols_.empty() || symbols_[seq % kCapacity].seq != seq) return {};
  return symbols_[seq % kCapacity].bytes;
}

void FecEncoder::add(std::uint32_t seq, ConstBytes packet) {
  count_ = seq == ((last_ + 1) & kFecSeqMask) ? std::min(count_ + 1, kCountMax) : 1;
  if (count_ == 1) window_ = {};  // stale symbols could alias new sequence numbers
  last_ = seq;
  ++unprotected_;
  window_.add(seq, packet);
}

std::size_t FecEncoder::write(std::uint32_t number, std::uint16_t flow, std::uint8_t incarnation,
                              Bytes out) {
  std::size_t size = 0;
  for (std::size_t i = 0; i < count_; ++i)
    size = std::max(size, window_.symbol(seq_sub(last_, i)).size());
  if (size == 0 || out.size() < kFecHeaderBytes + size) return 0;
  const Bytes sum = out.subspan(kFecHeaderBytes, size);
  std::ranges::fill(sum, std::byte{0});
  for (std::size_t i = 0; i < count_; ++i) {
    const std::uint32_t seq = seq_sub(last_, i);
    fec::add_scaled(sum, coefficient_for(number, seq), window_.symbol(seq));
  }
  unprotected_ = 0;
  out[Frame::kHeaderBytes] = static_cast<std::byte>(count_);
  Writer w(out);
  Frame{number, flow, incarnation, Ordering::kFec, last_, {}}.write_header(w);
  return kFecHeaderBytes + size;
}

FecDecoder::FecDecoder() : FecDecoder(ip_packet_size) {}

void FecDecoder::update_newest(std::uint32_t seq) {
  if (!newest_ || seq_sub(*newest_, seq) >= kLateMax) newest_ = seq;
}

void FecDecoder::add_work_credit(std::size_t bytes) {
  work_limit_ =
      std::min(work_limit_ + kWorkPerByte * static_cast<std::int64_t>(bytes), work_ + kWorkBurst);
}

void FecDecoder::add(std::uint32_t seq, ConstBytes packet) {
  add_work_credit(packet.size());
  window_.add(seq, packet);
  update_newest(seq);
  if (work_ > work_limit_ + kWorkBurst) rows_.clear();  // no budget even to scan them
  if (rows_.empty()) return;
  // Reinsert the equations in which this packet was an unknown.
  std::vector<Equation> changed;
  const auto has_seq = [&](const Equation& row) {
    return std::ranges::any_of(row.unknowns, [&](const Term& t) { return t.seq == seq; });
  };
  for (Equation& row : rows_) {
    work_ += std::ssize(row.unknowns) / kComparisonsPerStep;
    if (has_seq(row)) changed.push_back(std::move(row));
  }
  if (changed.empty()) return;
  std::erase_if(rows_, [](const Equation& row) { return row.unknowns.empty(); });
  for (Equation& row : changed) {
    if (work_ <= work_limit_) insert(std::move(row));
  }
  solve();
}

void FecDecoder::add_repair(const Frame& frame) {
  if (frame.packet.size() < 2 || frame.packet.size() > 1 + SourceWindow::kBytesMax) return;
  const auto count = std::to_integer<std::size_t>(frame.packet[0]);
  add_work_credit(frame.packet.size());
  if (count == 0 || count > kCountMax || work_ > work_limit_) return;
  Equation row;
  for (std::size_t i = count; i-- > 0;) {
    const std::uint32_t seq = seq_sub(frame.seq, i);
    row.unknowns.push_back({seq, coefficient_for(frame.number, seq)});
  }
  row.sum.assign(frame.packet.begin() + 1, frame.packet.end());
  update_newest(frame.seq);
  insert(std::move(row));
  solve();
}

// Substitutes known packets, then performs one Gauss-Jordan elimination step.
void FecDecoder::insert(Equation row) {
  work_ += kWorkPerTerm * std::ssize(row.unknowns);
  const auto is_known = [&](const Term& term) { return !window_.symbol(term.seq).empty(); };
  if (std::ranges::all_of(row.unknowns, is_known)) return;  // the common case at low loss
  std::erase_if(row.unknowns, [&](const Term& term) {
    const ConstBytes symbol = window_.symbol(term.seq);
    if (symbol.empty() || symbol.size() > row.sum.size()) return false;
    fec::add_scaled(row.sum, term.coefficient, symbol);
    return true;
  });
  if (row.unknowns.size() > kRowsMax) return;  // too many unknowns to solve
  const auto add_row = [this](Equation& to, fec::Coefficient coefficient, const Equation& from) {
    if (to.sum.size() < from.sum.size()) to.sum.resize(from.sum.size());
    fec::add_scaled(to.sum, coefficient, from.sum);
    for (const Term& term : from.unknowns) {
      const std::uint8_t more = fec::multiply(term.coefficient, coefficient);
      const auto at = std::ranges::find(to.unknowns, term.seq, &Term::seq);
      if (at == to.unknowns.end()) {
        to.unknowns.push_back({term.seq, more});
      } else {
        at->coefficient ^= more;
      }
    }
    work_ += kWorkPerRow +
             std::ssize(from.unknowns) * (1 + std::ssize(to.unknowns) / kComparisonsPerStep);
    std::erase_if(to.unknowns, [](const Term& term) { return term.coefficient == 0; });
  };
  const auto coefficient_in = [](const Equation& in, std::uint32_t seq) {
    const auto at = std::ranges::find(in.unknowns, seq, &Term::seq);
    return at == in.unknowns.end() ? std::uint8_t{0} : at->coefficient;
  };
  for (const Equation& other : rows_) {
    const std::uint8_t coefficient = coefficient_in(row, other.unknowns.front().seq);
    if (coefficient != 0) add_row(row, coefficient, other);
    if (row.unknowns.size() > kTermsMax) return;
  }
  if (row.unknowns.empty()) return;  // linearly dependent
  const fec::Coefficient scale = fec::inverse(row.unknowns.front().coefficient);
  fec::scale(row.sum, scale);
  for (Term& term : row.unknowns) term.coefficient = fec::multiply(term.coefficient, scale);
  for (Equation& other : rows_) {
    const std::uint8_t coefficient = coefficient_in(other, row.unknowns.front().seq);
    if (coefficient != 0) add_row(other, coefficient, row);
  }
  if (rows_.size() == kRowsMax) rows_.erase(rows_.begin());
  rows_.push_back(std::move(row));
}

// Recovers the packet from each equation with a single unknown.
void FecDecoder::solve() {
  std::erase_if(rows_, [&](const Equation& row) {
    if (row.unknowns.size() > kTermsMax) return true;
    const std::uint32_t seq = row.unknowns.front().seq;
    const bool is_old = seq_sub(*newest_, seq) >= SourceWindow::kCapacity;
    if (is_old || row.unknowns.size() > 1) return is_old;
    const std::size_t size = size_of_(row.sum);
    if (size == 0) return true;
    window_.add(seq, ConstBytes(row.sum).first(size));
    recovered_.push_back(seq);
    return true;
  });
}

std::optional<SourcePacket> FecDecoder::poll() {
  while (!recovered_.empty()) {
    const std::uint32_t seq = recovered_.back();
    recovered_.pop_back();
    const ConstBytes symbol = window_.symbol(seq);
    if (!symbol.empty()) return SourcePacket{seq, symbol};
  }
  return std::nullopt;
}

}  // namespace ginnel::tunnel_arq
