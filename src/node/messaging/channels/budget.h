// Limits how many bytes all channels of one node may hold together (64 MiB by default): messages
// that were sent but are not known to have arrived, and messages that are arriving or were not
// taken yet. The segments in KCP's windows have an account of their own in addition, so that no
// message waits for a window. The control lane of each session is not included.
//
//   Budget budget(64 MiB);                      // of the node
//   PeerBudget of_bob(budget);                  // of all lanes with one peer
//   if (!of_bob.try_charge_receive(size)) ...   // wait until budget.take_freed()
//
// Each peer has a share for both directions. So a peer that announces much and sends nothing, or
// that acknowledges nothing, stops only its own traffic.
//
// Objects share it by reference; it belongs to the node's thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <utility>

#include "proto/control/lane.h"

namespace ginnel::node {

inline constexpr std::size_t kLargestMessageBytes =
    control::kMessageBytesMax + control::kMessageHeaderBytes;
// For each direction: a peer that holds no more than this never waits for the others, even if they
// have used up the budget.
inline constexpr std::size_t kPeerFreeBytes = std::size_t{256} << 10;
// The limit of one peer for each direction: the largest message fits in addition to small ones that
// no program takes.
inline constexpr std::size_t kPeerBytesMax = kLargestMessageBytes + kPeerFreeBytes;
// The segments that came in a peer's lanes and were not read yet: the limit of one peer, and of the
// node. There the windows of the lanes close. A peer with less than kPeerFreeBytes of them never
// waits for the others.
inline constexpr std::size_t kPeerWindowBytes = std::size_t{16} << 20;
inline constexpr std::size_t kWindowBytesMax = 3 * kPeerWindowBytes;
// Each lane may hold this much even then, at both ends, so that a program which reads it always
// gets on.
inline constexpr std::size_t kLaneFreeBytes = std::size_t{16} << 10;
// While other lanes hold half of a share, a lane keeps only this much that is not sent yet, or not
// read yet. So lanes that nobody reads leave room for those that somebody does.
inline constexpr std::size_t kLaneBacklogBytes = std::size_t{128} << 10;
// Sends leave this much free. So the largest message of one peer can arrive while another peer uses
// up its share, and two nodes whose budgets are full of messages for each other do not wait for
// each other for ever.
inline constexpr std::size_t kReceiveReserveBytes = kPeerBytesMax + kLargestMessageBytes;

class Budget {
 public:
  explicit Budget(std::size_t limit_bytes, std::size_t receive_reserve_bytes = kReceiveReserveBytes)
      : limit_(limit_bytes), reserve_(std::min(receive_reserve_bytes, limit_bytes)) {}

  // PeerBudget decides. The free bytes of the peers may exceed the limit.
  void charge_send(std::size_t bytes) { sends_ += bytes; }
  void charge_receive(std::size_t bytes) { receives_ += bytes; }
  void release_send(std::size_t bytes) { release(sends_, bytes); }
  void release_receive(std::size_t bytes) { release(receives_, bytes); }

  std::size_t used() const { return sends_ + receives_; }
  std::size_t receive_room() const { return limit_ - std::min(used(), limit_); }
  std::size_t send_room() const {
    const std::size_t most = limit_ - reserve_;
    return std::min(receive_room(), most - std::min(sends_, most));
  }
  void charge_window(std::size_t bytes) { windows_ += bytes; }
  void release_window(std::size_t bytes) { windows_ -= bytes; }
  std::size_t window_room() const { return kWindowBytesMax - std::min(windows_, kWindowBytesMax); }
  // Somebody waits for room.
  void note_refused() { refused_ = true; }
  // True once: a charge was refused, and there is room since then. Ask again for whoever waits.
  bool take_freed() { return std::exchange(freed_, false); }

 private:
  void release(std::size_t& account, std::size_t bytes) {
    account -= std::min(bytes, account);
    if (bytes > 0 && std::exchange(refused_, false)) freed_ = true;
  }

  std::size_t limit_;
  std::size_t reserve_;
  std::size_t sends_ = 0;
  std::size_t receives_ = 0;
  std::size_t windows_ = 0;
  bool refused_ = false;
  bool freed_ = false;
};

// The share of one peer. The lanes that charge it must release everything before it is destroyed.
class PeerBudget {
 public:
  explicit PeerBudget(Budget& all) : all_(all) {}

  // False: there is no room, and nothing was charged; later Budget::take_freed() returns true.
  // `free`: so many bytes are taken whatever the share holds.
  bool try_charge_send(std::size_t bytes, std::size_t free = 0) {
    if (bytes > std::max(send_room(), free)) return refuse();
    sends_ += bytes;
    all_.charge_send(bytes);
    return true;
  }
  bool try_charge_receive(std::size_t bytes) {
    if (bytes > room(receives_, kPeerBytesMax, all_.receive_room())) return refuse();
    receives_ += bytes;
    all_.charge_receive(bytes);
    return true;
  }
  void release_send(std::size_t bytes) {
    sends_ -= bytes;
    all_.release_send(bytes);
  }
  void release_receive(std::size_t bytes) {
    receives_ -= bytes;
    all_.release_receive(bytes);
  }
  std::size_t send_room() const { return room(sends_, kPeerBytesMax, all_.send_room()); }
  void charge_window(std::size_t bytes) {
    windows_ += bytes;
    all_.charge_window(bytes);
  }
  void release_window(std::size_t bytes) {
    windows_ -= bytes;
    all_.release_window(bytes);
  }
  std::size_t window_room() const { return room(windows_, kPeerWindowBytes, all_.window_room()); }
  void note_refused() { all_.note_refused(); }

 private:
  static std::size_t room(std::size_t held, std::size_t held_max, std::size_t of_all) {
    const auto rest = [held](std::size_t limit) { return limit - std::min(held, limit); };
    return std::max(rest(kPeerFreeBytes), std::min(rest(held_max), of_all));
  }
  bool refuse() {
    note_refused();
    return false;
  }

  Budget& all_;
  std::size_t sends_ = 0;     // at most kPeerBytesMax, and kLaneFreeBytes for each lane
  std::size_t receives_ = 0;  // at most kPeerBytesMax
  std::size_t windows_ = 0;
};

}  // namespace ginnel::node
