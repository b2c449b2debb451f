// A leaderless worker pool. All members know the jobs (0 to 99) and the member list, so each can
// compute job ownership locally.
//
// usage: pool NAME MEMBER…   (list all members, including NAME)
//
// 1. Rendezvous hashing assigns each job to the member with the highest hash of (member, job).
// 2. Each member runs its jobs and sends the results to the others as acknowledged messages.
// 3. A member that fails to acknowledge is removed, and its jobs fall to the next highest hash. A
//    job may run twice, which is harmless because jobs are idempotent.
// 4. Once a member has all results, it prints their sum and waits for the others to finish.
#include <ginnel/ginnel.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
constexpr int kJobs = 100;
constexpr auto kTimeout = 60s;

// FNV-1a, which unlike std::hash is the same on every platform.
std::uint64_t hash_of(const std::string& text) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash ^ hash >> 29;
}

long compute(int job) { return long{job} * job; }  // placeholder for real work

class Pool {
 public:
  Pool(ginnel::Node& node, std::string self, std::set<std::string> members)
      : node_(node), self_(std::move(self)), members_(std::move(members)) {}

  // Runs on the handler thread.
  void handle_message(const std::string& from, const std::string& text) {
    const std::lock_guard lock(mutex_);
    if (text == "done") {
      done_.insert(from);
      return;
    }
    int job = 0;
    long result = 0;
    if (std::istringstream(text) >> job >> result) results_[job] = result;
  }

  bool run(Clock::time_point deadline) {
    while (Clock::now() < deadline && !has_all_results()) {
      if (const auto job = next_local_job()) {
        run_job(*job);
      } else {
        std::this_thread::sleep_for(20ms);
      }
      if (Clock::now() >= next_probe_) probe_members();
    }
    return has_all_results();
  }

  void shut_down(Clock::time_point deadline) {
    broadcast("done");
    while (Clock::now() < deadline && !all_done()) {
      std::this_thread::sleep_for(50ms);
      if (Clock::now() >= next_probe_) probe_members();
    }
  }

  void print() const {
    long sum = 0;
    for (const auto& [job, result] : results_) sum += result;
    std::cout << "sum " << sum << " own " << local_jobs_ << std::endl;
  }

 private:
  const std::string& owner_of(int job) const {
    return *std::ranges::max_element(members_, {}, [&](const std::string& member) {
      return hash_of(member + "/" + std::to_string(job));
    });
  }
  bool has_all_results() const {
    const std::lock_guard lock(mutex_);
    return results_.size() == kJobs;
  }
  bool all_done() const {
    const std::lock_guard lock(mutex_);
    return std::ranges::all_of(members_, [&](const std::string& member) {
      return member == self_ || done_.contains(member);
    });
  }
  std::optional<int> next_local_job() const {
    const std::lock_guard lock(mutex_);
    for (int job = 0; job < kJobs; ++job) {
      if (!results_.contains(job) && owner_of(job) == self_) return job;
    }
    return std::nullopt;
  }
  void run_job(int job) {
    const long result = compute(job);
    {
      const std::lock_guard lock(mutex_);
      results_[job] = result;
      ++local_jobs_;
    }
    broadcast(std::to_string(job) + " " + std::to_string(result));
  }
  // Removes members that do not acknowledge in time. A member that starts late does the same and
  // runs the remaining jobs itself.
  void broadcast(const std::string& text) {
    std::vector<std::string> others(members_.begin(), members_.end());
    std::erase(others, self_);
    const auto failed = node_.send_acked(others, "pool", std::as_bytes(std::span(text)), 5s).get();
    for (const ginnel::Failed& failure : failed) members_.erase(failure.peer);
  }
  // Detects failed members so that their jobs are reassigned.
  void probe_members() {
    next_probe_ = Clock::now() + 2s;
    broadcast("hello");
  }

  ginnel::Node& node_;
  const std::string self_;
  std::set<std::string> members_;
  Clock::time_point next_probe_ = Clock::now() + 2s;
  mutable std::mutex mutex_;  // guards the members below
  std::map<int, long> results_;
  std::set<std::string> done_;
  int local_jobs_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) {
    std::cerr << "usage: pool NAME MEMBER…\n";
    return 2;
  }
  auto node = ginnel::Node::join({.token = ginnel::token_from_env(), .name = argv[1]}).get();
  if (!node) {
    std::cerr << "pool: " << node.error().text << "\n  " << node.error().hint << "\n";
    return 1;
  }
  const auto deadline = Clock::now() + kTimeout;
  Pool pool(*node, argv[1], {argv + 2, argv + argc});
  const auto results = node->on_message("pool", [&](const ginnel::Message& message) {
    pool.handle_message(std::string(message.from_name()), message.text());
  });
  const bool complete = pool.run(deadline);
  if (complete) {
    pool.print();
    pool.shut_down(deadline);
  } else {
    std::cerr << "pool: timed out before all jobs completed\n";
  }
  return complete ? 0 : 1;
}
