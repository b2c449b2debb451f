// A lock that an attached program wants or has: a stream of the daemon, which says at each
// confirmation how long it holds. If the daemon falls silent, the lock is lost.
//
// It lives on the loop's thread.
#pragma once
#include "api/backend.h"
#include "api/daemon_client/guest_loop.h"
#include "api/daemon_client/open_query.h"
#include "api/held_lock.h"

namespace ginnel::runtime {

class AttachedLock : public std::enable_shared_from_this<AttachedLock> {
 public:
  // Called from any thread with the daemon's number of the lock.
  using Release = std::function<void(std::uint64_t lock)>;

  // `gone`: the lock has ended, for whatever reason; this object may be destroyed.
  AttachedLock(GuestLoop::Inner& loop, api::LockCall wish, Release release,
               std::function<void()> gone)
      : loop_(loop), wish_(std::move(wish)), release_(std::move(release)), gone_(std::move(gone)) {}

  void begin(Result<OpenQuery, Error> query);
  void end(const Error& why);

 private:
  void receive();
  void take(const nlohmann::json& line);

  GuestLoop::Inner& loop_;
  api::LockCall wish_;
  const Release release_;
  std::function<void()> gone_;
  std::optional<OpenQuery> query_;
  std::weak_ptr<api::HeldLock> held_;
  bool is_granted_ = false;
  Error late_{Errc::kNotMaster, "the lock is lost: the daemon does not confirm it any more",
              "ginnel status"};
  io::Alarm alarm_;
};

}  // namespace ginnel::runtime
