// Saves the members that an agent knows, and redials them after a restart if no seed responds.
//
// The file has lines "seed ADDRESS" and "member ADDR:PORT BASE64_NAME". Event loop thread only.
#pragma once
#include <filesystem>
#include <future>
#include <map>

#include "gossip/member_driver.h"

namespace ginnel::gossip {

class KnownMembers {
 public:
  // All agents save the first ones by name, so that they meet at the same members.
  static constexpr std::size_t kMembersMax = 32;

  // `driver` must outlive this object. If `seeds` has nothing in common with the saved seeds, the
  // agent is meant for another cluster, and the saved members are ignored.
  KnownMembers(const std::filesystem::path& directory, MemberDriver& driver,
               std::vector<std::string> seeds);

  void handle(const swim::Event& event);
  // Stops redialing, and saves for the last time: the current members, or else none. Blocks.
  void close(bool keep_members);

 private:
  using Members = std::map<std::string, Endpoint>;

  void load();
  void redial();
  void schedule_save();
  void save();
  std::string text() const;

  const std::filesystem::path path_;
  MemberDriver& driver_;
  const std::vector<std::string> seeds_;
  const io::Alarm redial_alarm_, save_alarm_;
  const Instant started_;
  Members missing_;  // saved, but not seen since the start
  bool has_redialed_ = false;
  bool is_closed_ = false;
  std::string saved_;
  std::future<void> writer_;  // probes must not wait for the disk
};

}  // namespace ginnel::gossip
