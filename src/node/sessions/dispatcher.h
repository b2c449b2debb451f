// Decrypts and authorizes incoming datagrams, and passes each frame and control message to the
// component that handles it.
#pragma once
#include "dataplane/receiver.h"
#include "node/sessions/authorization.h"
#include "node/sessions/backlog.h"
#include "node/sessions/hello_handler.h"
#include "node/sessions/packet_builder.h"
#include "node/sessions/subsystems.h"
#include "node/sessions/work_meter.h"

namespace ginnel::node {

class Dispatcher : Component {
 public:
  Dispatcher(const NodeContext& context, const Subsystems& node,
             const records::Authority& authority, SessionManager& session_manager,
             PacketBuilder& packets, DuplicateDetector& duplicates, HelloHandler& hello,
             WorkMeter& meter);

  // --- Input from the driver. See the functions of Node with the same names.
  void handle_datagrams(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                        std::size_t segment_size, const Address& local);
  void handle_decrypted(Instant now, std::span<const dataplane::RxEvent> packets);
  void handle_receive_report(Instant now, wireguard::ReceiverIndex index,
                             const wireguard::Device::ReceiveReport& report, const Address& local);

  // --- Later stages, for input that was held back or that a timer has released
  void record_activity(Instant now, Session& session, const wireguard::Route& from);
  void handle_plaintext(Instant now, Session& session, const wireguard::Route& from,
                        Bytes plaintext);
  // Passes on which of our packets were acknowledged or lost.
  void handle_outcomes(Instant now, Session& session);
  void handle_stream_events(Instant now, Session& session);

  // --- Expensive work, which is limited per turn. See Backlog.
  void start_turn() { backlog_.start_turn(); }
  void run_backlog(Instant now);
  bool has_backlog() const;
  void discard_replication(const Session& session) { backlog_.discard_replication(session.handle); }

  // Ignores all further handshakes.
  void stop_accepting() { has_left_ = true; }

 private:
  // Consecutive packets of one batch that share a session and a path. Whatever depends only on
  // those and on the time is done for the first packet. It ends before the driver's call returns.
  struct InboundBurst {
    Session* session = nullptr;  // null between bursts
    wireguard::Route from;
    Address local;
    bool has_numbered = false;  // contains a packet that the transport will acknowledge
  };

  bool is_hub() const { return registrar_ != nullptr; }
  void demultiplex(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                   const Address& local);
  void handle_relayed(Instant now, std::size_t relays, Bytes bytes);
  bool unwrap_relayed(Instant now, const Session& via, std::size_t relays, Bytes bytes);
  void handle_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                        const Address& local);
  std::optional<Backlog::Priority> backlog_priority(const wireguard::Route& from,
                                                    ConstBytes bytes) const;
  void defer(Backlog::Priority priority, Backlog::Item item);
  void handle_deferred(Instant now, Backlog::Item& item);
  void open_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                      const Address& local);
  void handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                   const Address& local);
  void handle_authenticated(Instant now, Instant arrived, Session& session,
                            const wireguard::Route& from, const Address& local, Bytes plaintext);
  void end_inbound_burst(Instant now);
  bool is_probe(const Session& session, const wireguard::Route& from, ConstBytes plaintext) const;
  void answer_probe(Instant now, Session& session, const wireguard::Route& from,
                    const Address& local, ConstBytes packet);
  void handle_frame(Instant now, Session& session, const wireguard::Route& from,
                    const wire::Frame& frame);
  void handle_join(Instant now, Session& session, ConstBytes body);
  void handle_link_frame(Instant now, Session& session, const wire::Frame& frame);
  void handle_fragment(Instant now, Session& session, const wireguard::Route& from,
                       ConstBytes body);
  SenderRole sender_of(const Session& session) const;
  bool authorize_frame(Instant now, Session& session, const wire::Frame& frame);
  void drop_unauthorized(Instant now, Session& session, std::string_view type_name);
  void handle_frames(Instant now, Session& session, const wireguard::Route& from,
                     ConstBytes packet);
  void handle_from_standby(Instant now, Session& session, const wireguard::Route& from,
                           const Address& local, ConstBytes packet);
  void handle_copy_frame(Instant now, Session& session, const wire::Frame& frame);
  void handle_metered_frame(Instant now, Session& session, const wireguard::Route& from,
                            const wire::Frame& frame, Nanoseconds cost);
  bool handle_stream_frame(Instant now, Session& session, const wire::Frame& frame);
  void handle_records(Instant now, Session& session, ConstBytes body);
  void receive_control(Instant now, Session& session, wire::ControlType type, ConstBytes body);
  void handle_control(Instant now, Session& session, wire::ControlType type, ConstBytes body);

  Service<ChangeObserver> observer_;
  const Subsystems node_;
  // Null unless this node is a hub. Other nodes drop the messages that need it, as unauthorized.
  Registrar* const registrar_;
  const records::Authority& authority_;
  SessionManager& session_manager_;
  PacketBuilder& packets_;
  DuplicateDetector& duplicates_;
  HelloHandler& hello_;
  WorkMeter& meter_;
  Backlog backlog_;
  InboundBurst inbound_;
  bool has_left_ = false;
};

}  // namespace ginnel::node
