// The application of the messaging invariant test. It executes commands through the public API and
// records what it observes. tests/support/invariant/history.py defines the commands and events.
#pragma once
#include <ginnel/node.h>

#include <map>

namespace ginnel::invariant {

// A real or simulated process. Handlers call it too, so a real one must be thread-safe.
class Environment {
 public:
  using Data = std::span<const std::byte>;
  using DurableSend =
      std::function<void(const std::string& peer, const std::string& channel, Data data,
                         const OutboxSendOptions& options,
                         std::function<void(const Result<std::string, Error>&)> done)>;

  // The outbox stays open until the result is destroyed.
  virtual DurableSend open_outbox(Node& node, const std::string& path,
                                  std::function<void(Data)> on_expired) = 0;
  virtual void sleep(std::chrono::nanoseconds duration) = 0;
  // Runs `task` outside the node's handlers, as a thread of the application would.
  virtual void run_after(std::chrono::nanoseconds delay, std::function<void()> task) = 0;
  // Appends the event to the history, preceded by the time and the program's name.
  virtual void record(const std::string& event) = 0;

 protected:
  ~Environment() = default;
};

class Worker {
 public:
  Worker(Node& node, Environment& environment);

  // Blocks during a flush or close.
  void execute(const std::string& line);
  bool is_closed() const { return is_closed_; }

 private:
  struct Command {
    std::string verb;
    std::size_t id = 0;
    std::string target;
    std::string channel;
    std::size_t size = 0;
    std::chrono::milliseconds time{};
  };
  // One end of a stream. The opener writes one payload, and the other end only finishes.
  struct Transfer {
    Stream stream;
    Command command;  // that opened the stream, or subscribed to it
    std::string data = {};
    std::size_t written = 0;
    bool is_over = false;
  };

  void send(const Command& command);
  void subscribe(const Command& command);
  void open_outbox(const Command& command);
  void close(const Command& command);

  void handle_message(const Command& subscription, const Message& message);
  void handle_request(const Command& subscription, const Request& request);
  void process(const Command& subscription, const Message& message, std::function<void()> respond);

  void handle_opened(const Command& command, Result<Stream, Error> stream);
  void write(Transfer& transfer);
  void end_writer(Transfer& transfer, std::string_view result);
  void handle_stream(const Command& subscription, Stream stream);
  void read(const std::shared_ptr<Transfer>& transfer);
  void cancel(std::size_t id);

  void record(std::string_view event, std::size_t id, std::string_view details = {});

  Node& node_;
  Environment& environment_;
  Subscription undelivered_;
  Environment::DurableSend send_durable_;
  std::map<std::string, Subscription> subscriptions_;         // by channel
  std::map<std::size_t, std::shared_ptr<Transfer>> writers_;  // used by handlers only
  bool is_closed_ = false;
};

}  // namespace ginnel::invariant
