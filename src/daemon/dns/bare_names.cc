#include "daemon/dns/bare_names.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "io/signals_blocked.h"

namespace ginnel::runtime {
namespace {

using Clock = std::chrono::steady_clock;

bool is_own_host_name(std::string_view name) {
  std::array<char, 256> own{};
  if (::gethostname(own.data(), own.size() - 1) != 0) return false;
  const std::string_view host(own.data());
  return host.substr(0, host.find('.')) == name;
}

}  // namespace

struct BareNames::Shared {
  struct Row {
    bool is_free() const { return meaning == Meaning::kNone || meaning == Meaning::kUnknown; }

    std::vector<Address> own;
    Meaning meaning = Meaning::kAnother;  // until the resolver was asked
    Clock::time_point due{};              // when to ask again
  };
  Ask ask;  // never changes
  std::mutex mutex;
  std::condition_variable wake;
  // The mutex guards the members below.
  io::EventLoop* loop = nullptr;  // null: the owner is gone
  std::function<void()> changed;
  std::map<std::string, Row> rows;  // one row for each name in the network

  // The row that is due next. End: there are no rows.
  auto next() {
    return std::ranges::min_element(rows, {}, [](const auto& row) { return row.second.due; });
  }
};

BareNames::BareNames(io::EventLoop& loop, std::function<void()> changed, Ask ask)
    : shared_(std::make_shared<Shared>()) {
  shared_->ask = std::move(ask);
  shared_->loop = &loop;
  shared_->changed = std::move(changed);
  const io::SignalsBlocked blocked;
  std::thread([shared = shared_] { run(shared); }).detach();
}

BareNames::~BareNames() {
  const std::lock_guard lock(shared_->mutex);
  shared_->loop = nullptr;
  shared_->wake.notify_all();
}

std::set<std::string> BareNames::free_of(const NameTable::Names& names) {
  std::set<std::string> out;
  const std::lock_guard lock(shared_->mutex);
  std::erase_if(shared_->rows, [&](const auto& row) { return !names.contains(row.first); });
  for (const auto& [name, addresses] : names) {
    if (is_reserved_name(name) || is_own_host_name(name)) continue;
    Shared::Row& row = shared_->rows[name];
    row.own = addresses;
    if (row.is_free()) out.insert(name);
  }
  shared_->wake.notify_all();
  return out;
}

std::set<std::string> BareNames::elsewhere() const {
  std::set<std::string> out;
  const std::lock_guard lock(shared_->mutex);
  for (const auto& [name, row] : shared_->rows) {
    if (row.meaning == Meaning::kOtherNetwork) out.insert(name);
  }
  return out;
}

bool BareNames::is_settled(std::string_view name) const {
  const std::lock_guard lock(shared_->mutex);
  return std::ranges::none_of(shared_->rows, [&](const auto& row) {
    return (name.empty() || row.first == name) && row.second.due == Clock::time_point{};
  });
}

void BareNames::run(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  bool news = false;
  while (shared->loop) {
    const auto next = shared->next();
    const bool due = next != shared->rows.end() && next->second.due <= Clock::now();
    if (!due) {
      // Many answers cause only one call of `changed`.
      if (std::exchange(news, false)) {
        shared->loop->post([weak = std::weak_ptr(shared)] {
          const auto alive = weak.lock();
          if (alive && alive->loop) alive->changed();
        });
      }
      if (next == shared->rows.end()) {
        shared->wake.wait(lock);
      } else {
        shared->wake.wait_until(lock, next->second.due);
      }
      continue;
    }
    const std::string name = next->first;
    const std::vector<Address> own = next->second.own;
    lock.unlock();
    const Meaning meaning = shared->ask(name, own);
    lock.lock();
    const auto set = [&](Shared::Row& row) {
      // A short name that this network had first stays with it.
      const bool stays = row.is_free() && meaning == Meaning::kOtherNetwork;
      news = news || (!stays && row.meaning != meaning);
      if (!stays) row.meaning = meaning;
      row.due = Clock::now() + (meaning == Meaning::kUnknown ? kUnknownAgain : kAgain);
    };
    if (const auto it = shared->rows.find(name); it != shared->rows.end()) set(it->second);
    if (meaning != Meaning::kUnknown) continue;
    // If no server answers for one name, none will answer for the others, and each question takes
    // seconds.
    for (auto& row : shared->rows) {
      if (row.second.due <= Clock::now()) set(row.second);
    }
  }
}

}  // namespace ginnel::runtime
