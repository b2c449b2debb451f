// Gossip transport to one peer: a datagram queue, and a dedicated KCP stream for ordered messages.
// The stream is reset whenever the epochs change.
//
//   link.push(wire::Gossip{.kind = Kind::kDatagram, .data = bytes});
//   link.open(epochs, budget);   // enables the KCP stream
//   size += link.poll_frame(now, packet, out);
//
// Memory is bounded by the constants below and by the budget.
#pragma once
#include <list>
#include <memory>
#include <optional>

#include "node/channels/channels.h"
#include "proto/wire/gossip.h"

namespace ginnel::node {

// Queued datagram frames. On overflow, the oldest is dropped.
inline constexpr std::size_t kGossipFramesMax = 128;
// Messages waiting for KCP buffer space. On overflow, send() fails and the memberlist stream is
// aborted.
inline constexpr std::size_t kGossipBacklogBytesMax = std::size_t{8} << 20;

class GossipLink {
 public:
  // Returns false if this or an older frame was dropped.
  bool push(const wire::Gossip& frame);
  // `budget` must outlive the link. Discards messages from earlier epochs.
  void open(const Channels::Options& epochs, MemoryBudget& budget);
  bool is_open() const { return channels_ != nullptr; }
  bool has_epochs(const Channels::Options& epochs) const {
    return channels_ && channels_->own_epoch() == epochs.own_epoch &&
           channels_->peer_epoch() == epochs.peer_epoch;
  }

  // Retransmits the data in flight, whose outcome a new session would never report.
  void resume(Instant now) { channels_->declare_all_lost(now); }

  // Bytes that are queued or unacknowledged.
  std::size_t outstanding() const {
    return backlog_bytes_ + (channels_ ? channels_->outstanding() : 0);
  }
  // See Channels::last_progress().
  Instant last_progress() const;
  // Returns false if the backlog is full.
  bool send(ByteVector message);
  // Handles a frame that carries KCP segments. Returns false if data was dropped.
  bool handle_kcp(Instant now, const wire::Gossip& frame);
  // Drain after handle_kcp() and handle_budget_freed().
  std::optional<ByteVector> poll_message();

  void handle_timeout(Instant now);
  void handle_budget_freed();
  // See Channels::handle_outcome().
  bool handle_outcome(Instant now, const recovery::PacketOutcome& outcome);
  std::optional<Instant> next_timeout() const;
  // Writes one GOSSIP frame and returns its size, or 0 if there is none or it does not fit.
  std::size_t poll_frame(Instant now, Channels::Packet& packet, Bytes out);

 private:
  void pump_backlog();
  std::size_t poll_kcp(Instant now, Channels::Packet& packet, Bytes out);

  std::list<ByteVector> frames_;
  std::unique_ptr<Channels> channels_;
  std::list<ByteVector> backlog_;  // not yet accepted by the KCP stream
  std::size_t backlog_bytes_ = 0;
};

}  // namespace ginnel::node
