// Runs a Worker on a real node. Reads commands from standard input, and writes events to standard
// output.
//
// usage: invariant_worker PROGRAM_NAME embedded|external|attached|attached-external DIR
#include <poll.h>

#include <cstdio>
#include <iostream>
#include <thread>

#include "worker.h"

namespace {

class RealProcess final : public ginnel::invariant::Environment {
 public:
  explicit RealProcess(const char* name) : name_(name) {}

  DurableSend open_outbox(ginnel::Node& node, const std::string& path,
                          std::function<void(Data)> on_expired) override {
    const auto report = [on_expired](const ginnel::Expired& expired) { on_expired(expired.data); };
    const auto outbox = std::make_shared<ginnel::Outbox>(
        node.open_outbox({.path = path, .on_expired = report}).value());
    return [outbox](const auto& peer, const auto& channel, Data data, const auto& options,
                    auto done) { outbox->send(peer, channel, data, options).then(done); };
  }
  void sleep(std::chrono::nanoseconds duration) override { std::this_thread::sleep_for(duration); }
  void run_after(std::chrono::nanoseconds delay, std::function<void()> task) override {
    std::erase_if(threads_, [](const std::future<void>& thread) {
      return thread.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    });
    threads_.push_back(std::async(std::launch::async, [delay, task = std::move(task)] {
      std::this_thread::sleep_for(delay);
      task();
    }));
  }
  void record(const std::string& event) override {
    const std::chrono::duration<double> now = std::chrono::steady_clock::now().time_since_epoch();
    std::printf("%.6f %s %s\n", now.count(), name_, event.c_str());
  }

 private:
  const char* name_;
  std::vector<std::future<void>> threads_;  // used by handlers only
};

}  // namespace

int main(int argc, char** argv) {
  using ginnel::Loop, ginnel::Node;
  if (argc != 4) return 2;
  std::setvbuf(stdin, nullptr, _IONBF, 0);   // poll() would not see buffered commands
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // all workers append to one file
  RealProcess process(argv[1]);
  const std::string_view mode = argv[2];
  const Loop loop = mode.ends_with("external") ? Loop::kExternal : Loop::kManaged;
  Node node = mode.starts_with("attached") ? Node::attach({argv[3], loop}).value()
                                           : Node::open({.dir = argv[3], .loop = loop}).value();
  ginnel::invariant::Worker worker(node, process);
  while (!worker.is_closed()) {
    pollfd ready[] = {{fileno(stdin), POLLIN, 0}, {node.fd(), POLLIN, 0}};
    ::poll(ready, 2, -1);
    if (ready[1].revents != 0) node.poll().value();
    if (ready[0].revents == 0) continue;
    std::string line;
    if (!std::getline(std::cin, line)) std::_Exit(1);
    worker.execute(line);
  }
}
