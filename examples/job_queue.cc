// A job queue with discovery, a leader and live configuration.
//
// The hub writes jobs and settings to the key-value store, where they survive a crash. Each worker
// serves the channel `jobs`, which is all that it takes to be discovered. The worker that holds the
// lock `scheduler` also hands out the jobs. If it crashes, its lease expires and another takes
// over, so a job may run twice. job_queue.py is the same program, and the two can share a network.
//
// If each job only has to reach one worker, durable messages are simpler: see "Run jobs" in
// docs/guides/durable-send.md.
//
// usage: job_queue hub ADDR:PORT   print a token, then submit each line of stdin as a job;
//                                  a line that starts with "=" sets the greeting
//        job_queue worker NAME     process jobs; needs GINNEL_TOKEN the first time
#include <ginnel/ginnel.h>

#include <atomic>
#include <iostream>
#include <thread>

using namespace std::chrono_literals;
using ginnel::Node;

namespace {

void run_hub(const std::string& address) {
  auto hub = Node::create({.name = "hub", .listen = address, .control_socket = true}).value();
  const auto results = hub.on_message(
      "results", [](const ginnel::Message& result) { std::cout << result.text() << std::endl; });
  std::cout << hub.admin().invite({.uses = 10}).value() << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    if (line.starts_with('=')) {
      hub.kv().put("config/greeting", line.substr(1)).value();
    } else {
      hub.kv().put("jobs/" + line, line).value();
    }
  }
}

// Deletes the job only once the hub has its result, and only if nobody has resubmitted it. After
// any failure, the job stays in the store for the next pass.
void dispatch(Node& node, const ginnel::KvEntry& job, std::uint64_t fence) {
  const auto result = node.request(ginnel::kAnyResponder, "jobs", job.data, 5s).get();
  if (result && node.send_acked({"hub"}, "results", result->data(), 5s).get().empty())
    (void)node.kv().erase(job.key, {.expected_revision = job.revision, .fence = fence}).get();
}

void wait_for_job(Node& node) {
  std::atomic<bool> has_job = false;
  const auto watch = node.kv().watch("jobs/", [&](const ginnel::KvEntry&) {
    has_job = true;
    has_job.notify_one();
  });
  has_job.wait(false);
}

// Lists one page of jobs at a time, so that memory does not grow with the backlog. Each page starts
// after the previous one, so that failing jobs do not block the others.
void lead(Node& node) {
  const auto lock = node.lock("scheduler", 1min).get();
  if (!lock) return;
  std::cout << "leading\n" << std::flush;
  for (std::string after; lock->is_held();) {
    const auto jobs = node.kv().list("jobs/", {.after = after, .limit = 32}).get();
    if (!jobs) return;
    if (jobs->entries.empty()) {
      if (after.empty()) {
        wait_for_job(node);
      } else {
        std::this_thread::sleep_for(100ms);  // before retrying the jobs that failed
      }
      after.clear();
      continue;
    }
    // A stalled leader may not know that it has lost the lock. This write fails with kFenced once
    // a successor has made it with its own, higher token.
    if (!node.kv().put("leader", node.name(), {.fence = lock->fence()}).get()) return;
    after = jobs->entries.back().key;
    std::vector<std::jthread> batch;
    for (const auto& job : jobs->entries)
      batch.emplace_back(dispatch, std::ref(node), job, lock->fence());
  }
}

void run_worker(const std::string& name) {
  auto node = Node::join({.token = ginnel::token_from_env(), .name = name}).value();
  std::string greeting = "hello";  // handlers run one at a time, so this needs no mutex
  std::atomic<bool> synced = false;
  const auto on_entry = [&](const ginnel::KvEntry& entry) {
    greeting = entry.deleted ? "hello" : entry.text();
    std::cout << "greeting: " + greeting + "\n" << std::flush;
  };
  const auto on_status = [&](const auto& status) {
    synced = status.has_value();
    synced.notify_one();
  };
  const auto config = node.kv().watch("config/greeting", on_entry, {.on_status = on_status});
  synced.wait(false);  // take no job before the current setting is known
  const auto jobs = node.on_request("jobs", [&](const ginnel::Request& job) {
    job.reply(greeting + ", " + job.text() + " (from " + name + ")").value();
  });
  for (;; std::this_thread::sleep_for(1s)) lead(node);
}

}  // namespace

int main(int argc, char** argv) {
  const std::string role = argc == 3 ? argv[1] : "";
  if (role != "hub" && role != "worker") {
    std::cerr << "usage: job_queue hub ADDR:PORT | job_queue worker NAME\n";
    return 2;
  }
  try {
    if (role == "hub") {
      run_hub(argv[2]);
    } else {
      run_worker(argv[2]);
    }
  } catch (const ginnel::BadResult& error) {
    std::cerr << "job_queue: " << error.what() << "\n";
    return 1;
  }
}
