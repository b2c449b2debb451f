// A client's byte streams and stream listeners. A stream stays in the table after its last handle
// is destroyed, until the fate of its data is known, so that flush() and close() cover it.
//
// Thread-safe. Application code never runs under the mutex.
#pragma once
#include <ginnel/stream.h>

#include <set>

#include "api/client/send_queue.h"

namespace ginnel::api {

class StreamTable : public std::enable_shared_from_this<StreamTable> {
 public:
  struct State;
  enum class Direction : std::uint8_t { kRead, kWrite };
  enum class Thread : std::uint8_t { kHandler, kIo };
  // A stream that stands in for a socket is left out of Losses, unless the node's close() cuts off
  // its writes. The application never sees the stream, and learns of an abort from the socket.
  enum class Use : std::uint8_t { kApplication, kSocket };
  // Counts of streams.
  struct Losses {
    std::size_t undelivered = 0;  // since the last take_failure()
    std::size_t unreported = 0;   // those of them for which no call returned an error
    std::size_t unread = 0;
  };

  StreamTable(std::shared_ptr<Executor> executor, std::shared_ptr<SendQueue> out)
      : executor_(std::move(executor)), out_(std::move(out)) {}

  // --- Application threads

  // Errors: kLimit, kClosed.
  Subscription listen(std::string_view channel, Listener<Stream>::Handler handler, Thread thread);
  // See ginnel::Stream.
  Result<std::size_t, Error> write(State& stream, ConstBytes data);
  Result<std::size_t, Error> read(State& stream, Bytes buffer);
  Result<void, Error> finish(State& stream);
  void reset(State& stream);
  void set_handler(State& stream, Direction direction, std::function<void()> handler);
  std::size_t unacknowledged(const State& stream) const;
  std::size_t size() const;
  bool in_handler() const { return executor_->in_handler(); }
  // For a stream that stands in for a socket, which it marks as Use::kSocket if adopt() has not.
  // `waker` is called after every change, on any thread and under the mutex, until it is replaced.
  void set_waker(State& stream, std::function<void()> waker);
  struct Status {
    std::optional<Error> error;       // of either direction
    bool has_fin = false;             // the peer's data is complete
    std::uint64_t bytes_written = 0;  // including early data
    bool is_selected = false;         // see node::StreamOpened
  };
  Status status(const State& stream) const;
  // Complete only for an incoming stream.
  PeerIdentity identity(const State& stream) const;
  // Returns the overlay address of an incoming stream's peer, or an empty string if it is unknown.
  std::string address(const State& stream) const;
  // Returns the latest identity of the peer that has an incoming stream from `address`, or has
  // recently had one.
  std::optional<PeerIdentity> caller_at(const std::string& address) const;
  // Called when the last handle is destroyed.
  void release(State& stream);

  // The condition that everything written so far has been acknowledged or has failed.
  Executor::Condition until_settled() const;
  // Returns true while the application can still read from or write to an accepted stream.
  bool is_serving() const;
  // Fails if a stream has lost written data since the previous call.
  Result<void, Error> take_failure();
  void stop_listening();
  // Closes each stream as if its last handle had been destroyed.
  void close_all();
  Losses losses() const;

  // --- I/O thread

  // Returns the first handle of a stream that the Broker has opened.
  Stream adopt(std::uint64_t number, const PeerIdentity& peer, std::string channel,
               std::uint64_t early_bytes = 0, Use use = Use::kApplication,
               bool is_selected = false);
  void handle(broker::StreamNotification notification);
  // Fails all streams. kClosed is permanent.
  void abort(const Error& reason);
  void resubscribe();

 private:
  using Guard = std::unique_lock<std::mutex>;
  struct Acceptor {
    std::string channel;
    std::shared_ptr<Listener<Stream>> listener;
    Thread thread = Thread::kHandler;
  };
  struct Caller {
    PeerIdentity identity;
    std::size_t streams = 0;
    Instant expiry;  // applies once no stream is left

    bool is_current(Instant now) const { return streams > 0 || now < expiry; }
  };

  void remove_acceptor(std::uint64_t number);
  void accept(const broker::StreamAccepted& accepted);
  // These require the mutex.
  void record_caller(const State& stream);
  void release_caller(const State& stream);
  void apply(State& stream, broker::StreamData& received);
  void apply(State& stream, const broker::StreamStatus& status);
  void apply(State& stream, const broker::StreamRemoved& removed);
  void apply(State& stream, const broker::StreamIdentity& identity);
  void push_write(State& stream, ConstBytes data);
  void credit_writes(State& stream, std::uint64_t credit);
  void report_consumed(State& stream);
  void close(State& stream, const Error& reason);
  void record_undelivered(State& stream, const Error& reason);
  void record_unread(State& stream);
  Error reveal(State& stream, const Error& error);
  void signal(State& stream);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<SendQueue> out_;
  mutable std::mutex mutex_;  // guards the members below and each State
  std::map<std::uint64_t, Acceptor> acceptors_;
  std::uint64_t last_acceptor_ = 0;
  std::map<std::uint64_t, std::shared_ptr<State>> streams_;  // bounded by the Broker
  std::set<State*> detached_;              // held streams of lost connections that had unread data
  std::size_t backlog_ = 0;                // in all write windows
  std::map<std::string, Caller> callers_;  // by address; see record_caller()
  Instant next_caller_sweep_;
  Losses losses_;
  std::uint64_t flushes_ = 0;  // calls of take_failure() that failed
  Error last_failure_;
  bool is_closed_ = false;
};

// Shared by the copies of a Stream, which may outlive the node.
struct StreamHandle {
  ~StreamHandle() { table->release(*state); }

  const std::shared_ptr<StreamTable> table;
  const std::shared_ptr<StreamTable::State> state;
  const Id peer;
  const std::string channel;
};

}  // namespace ginnel::api
