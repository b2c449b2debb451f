// Runs a swim::Agent on an event loop, for both `ginnel gossip` and the public Memberlist. The
// driver handles timers, keys, seed addresses and event dispatch; a subclass supplies the
// transport.
//
//   driver.open(config, keys, [](const swim::AgentEvent& event) { ... });
//   driver.start();
//   driver.loop().run();
//
// Once the loop is running, only its thread may use the driver.
#pragma once
#include <functional>
#include <memory>

#include "gossip/seed_joiner.h"
#include "io/event_loop.h"
#include "proto/swim/agent.h"
#include "store/metadata_file.h"

namespace ginnel::gossip {

// Held by the member that uses a directory.
inline constexpr std::string_view kLockFile = "gossip.lock";

class MemberDriver {
 public:
  using EventHandler = std::function<void(const swim::AgentEvent&)>;

  MemberDriver() = default;
  MemberDriver(const MemberDriver&) = delete;
  MemberDriver& operator=(const MemberDriver&) = delete;
  virtual ~MemberDriver() = default;

  /// Creates the loop and the agent, and opens the transport. Must be called first.
  /// Errors: kInternal, and those of the transport.
  Result<void, Error> open(swim::AgentConfig config, std::vector<crypto::AesKey> keys,
                           EventHandler handler);
  /// Creates seeds(), which receives each event before the event handler does.
  void enable_seeds(SeedJoiner::Intervals intervals, SeedJoiner::Handlers handlers);
  /// Loads the metadata store from `directory`, and saves it there from now on. Call it before
  /// start(). Errors: those of MetadataFile::load().
  Result<void, Error> open_metadata(const std::filesystem::path& directory,
                                    store::MetadataFile::ErrorHandler on_error);
  /// Calls `done` once the writes so far are saved, or immediately without open_metadata().
  void flush_metadata(store::MetadataFile::Done done);
  /// Waits until the metadata store is saved, and stops saving it. The destructor does so too.
  void close_metadata() { metadata_file_.reset(); }
  /// Starts the transport and the protocol.
  Result<void, Error> start();
  /// Closes the transport. The loop must not run again.
  virtual void stop() {}
  /// Sends pending messages and dispatches events. Call it after using agent() outside a handler.
  void pump();

  io::EventLoop& loop() { return *loop_; }
  swim::Agent& agent() { return *agent_; }
  SeedJoiner& seeds() { return *seeds_; }
  const Endpoint& advertise() const { return agent_->swim().config().advertise; }

  /// The transport's datagram output, as required by the DatagramSink concept.
  virtual Bytes slot() = 0;
  virtual void commit(const Transmit& transmit) = 0;

 private:
  // Returns the endpoint to advertise, given the configured one. agent() does not exist yet.
  virtual Result<Endpoint, Error> open_transport(Endpoint advertised) = 0;
  virtual Result<void, Error> start_transport() { return {}; }
  // Called once per loop iteration, for input that does not arrive through a file descriptor.
  virtual void poll_transport() {}
  virtual void flush_datagrams() {}
  // Returns false if the connection attempt fails immediately.
  virtual bool open_stream(swim::StreamId id, const Endpoint& to) = 0;
  virtual void write_stream(swim::StreamId id, const ByteVector& bytes) = 0;
  virtual void close_stream(swim::StreamId id) = 0;

  void stage_metadata();
  void dispatch(const swim::AgentEvent& event);

  EventHandler handler_;
  std::unique_ptr<io::EventLoop> loop_;
  std::unique_ptr<swim::Agent> agent_;
  std::unique_ptr<SeedJoiner> seeds_;
  std::optional<store::MetadataFile> metadata_file_;
  io::Alarm alarm_;
  bool pumping_ = false;
};

}  // namespace ginnel::gossip
