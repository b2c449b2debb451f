// Accepts the streams that senders open to `recv`. The inbox serves each stream in its own thread.
//
//   FileAcceptor acceptor(node, inbox, allows);
//   while (!inbox.wait_full(200ms)) acceptor.sweep();
//   inbox.close(5s);                       // before the acceptor is destroyed
//
// A peer has a limited number of streams. One that may not send is told so in few streams, and gets
// none of the others. A stream that has ended leaves its place at once.
//
// For one thread; only the node's handler runs on another one.
#pragma once
#include <ginnel/node.h>

#include <list>
#include <mutex>
#include <thread>

#include "base/shares.h"
#include "cli/files/inbox.h"

namespace ginnel::cli {

class FileAcceptor {
 public:
  // Called for each stream, on the thread of that stream.
  using Allows = std::function<bool(const Id& peer)>;

  FileAcceptor(Node& node, Inbox& inbox, Allows allows);
  ~FileAcceptor();

  // Joins the threads whose streams have ended.
  void sweep();

 private:
  struct Serving {
    std::thread thread;
    bool over = false;
  };

  // The streams that are open; half of them are not known to be allowed yet, or are for refusals.
  static constexpr Shares<Id>::Limits kOpen{.all = 2 * Inbox::kStreamsMax,
                                            .one = Inbox::kStreamsOfOneMax};
  // Those of peers that may not send. A further one is closed, and its sender tries again.
  static constexpr Shares<Id>::Limits kRefused{.all = 8, .one = 1};

  void accept(const Stream& stream);
  void serve(const Stream& stream);
  void join_ended();

  Inbox& inbox_;
  const Allows allows_;
  std::mutex mutex_;  // guards the next three members
  std::list<Serving> serving_;
  Shares<Id> open_{kOpen};
  Shares<Id> refused_{kRefused};
  Subscription offers_;  // last member, so that it is destroyed first
};

}  // namespace ginnel::cli
