#include "proto/pace/arrivals.h"

#include <algorithm>

namespace ginnel::pace {

bool Arrivals::add(Instant now, std::uint32_t wire) {
  const Number newest = used_ == 0 ? 0 : runs_[0].last;
  const Number number = expand(wire, newest);
  if (number + kForgotten < newest) used_ = 0;  // the other end counts anew
  const bool is_newest = used_ == 0 || number > newest;
  if (!insert(number)) return false;
  if (is_newest) newest_at_ = now;
  if (!due_) due_ = now + kHeldBack;
  return true;
}

// Packets come almost in order, so the place is found at once: in or beside one of the first runs.
bool Arrivals::insert(Number number) {
  std::size_t at = 0;
  while (at < used_ && runs_[at].first > number + 1) ++at;
  if (at == used_ || runs_[at].last + 1 < number) {  // beside no run
    if (at == runs_.size()) return true;             // older than all that we remember
    used_ = std::min(used_ + 1, runs_.size());
    std::copy_backward(runs_.begin() + static_cast<std::ptrdiff_t>(at),
                       runs_.begin() + static_cast<std::ptrdiff_t>(used_ - 1),
                       runs_.begin() + static_cast<std::ptrdiff_t>(used_));
    runs_[at] = {number, number};
    return true;
  }
  Run& run = runs_[at];
  if (run.first <= number && number <= run.last) return false;
  run.receipts = kRunSaid;
  if (number == run.last + 1) {
    run.last = number;
    return true;
  }
  run.first = number;
  if (at + 1 < used_ && runs_[at + 1].last + 1 == number) {
    run.first = runs_[at + 1].first;
    erase(at + 1);
  }
  return true;
}

void Arrivals::erase(std::size_t at) {
  std::copy(runs_.begin() + static_cast<std::ptrdiff_t>(at + 1),
            runs_.begin() + static_cast<std::ptrdiff_t>(used_),
            runs_.begin() + static_cast<std::ptrdiff_t>(at));
  --used_;
}

void Arrivals::add_note(std::uint32_t note) { notes_[notes_at_++ % notes_.size()] = {note, kSaid}; }

void Arrivals::write_notes(Receipt& receipt) {
  for (Note& note : notes_) {
    if (note.receipts == 0) continue;
    --note.receipts;
    receipt.notes[receipt.notes_used++] = note.text;
  }
}

std::size_t Arrivals::write_receipt(Instant now, Bytes out) {
  if (!due_) return 0;
  Receipt receipt;
  receipt.newest = static_cast<std::uint32_t>(runs_[0].last);
  receipt.held = static_cast<std::uint16_t>(
      std::clamp<std::int64_t>((now - newest_at_) / Receipt::kHeldUnit, 0, UINT16_MAX));
  receipt.runs_used = 0;
  std::size_t count = used_;
  while (count > 1 && runs_[count - 1].receipts == 0) --count;
  for (std::size_t i = 0; i < count; ++i) {
    runs_[i].receipts = std::max(runs_[i].receipts - 1, 0);
    const Number arrived = runs_[i].last - runs_[i].first + 1;
    const Number missing = i + 1 < count ? runs_[i].first - runs_[i + 1].last - 1 : 1;
    Receipt::Run& run = receipt.runs[receipt.runs_used++];
    run.arrived = static_cast<std::uint32_t>(std::min<Number>(arrived, Receipt::kRunMax));
    if (arrived > Receipt::kRunMax || missing > Receipt::kRunMax) break;
    run.missing = static_cast<std::uint32_t>(missing);
  }
  write_notes(receipt);
  const std::size_t size = receipt.write(out);
  if (size > 0) due_.reset();
  return size;
}

}  // namespace ginnel::pace
