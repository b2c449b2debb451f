#include "daemon/gossip_agent/known_members.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <sstream>

#include "crypto/base64.h"
#include "io/clock.h"
#include "io/file.h"

namespace ginnel::gossip {
namespace {

constexpr std::string_view kKnownMembersFile = "gossip.members";
// The seeds come first, because a saved member may have left for another cluster meanwhile.
constexpr Nanoseconds kSeedHeadStart = 1s;
constexpr Nanoseconds kRedialIntervalMax = 60s;
constexpr Nanoseconds kSaveDelay = 1s;

void write_members(const std::filesystem::path& path, const std::string& text) {
  if (const auto written = io::write_file(path, bytes_of(text), {.mode = 0600}); !written)
    spdlog::warn("the member list is not saved: {} [E_FILE]", written.error().text);
}

}  // namespace

KnownMembers::KnownMembers(const std::filesystem::path& directory, MemberDriver& driver,
                           std::vector<std::string> seeds)
    : path_(directory / kKnownMembersFile),
      driver_(driver),
      seeds_(std::move(seeds)),
      redial_alarm_(driver.loop().add_alarm([this] { redial(); })),
      save_alarm_(driver.loop().add_alarm([this] { save(); })),
      started_(io::now()) {
  load();
  driver_.loop().set(redial_alarm_, started_ + kSeedHeadStart);
}

// Skips what it cannot read, since the seeds still work.
void KnownMembers::load() {
  if (io::is_missing(path_)) return;
  const auto bytes = io::read_file(path_);
  if (!bytes) return spdlog::warn("ignoring the saved members: {} [E_FILE]", bytes.error().text);
  saved_ = as_string_view(*bytes);
  bool is_same_cluster = seeds_.empty();
  std::istringstream lines(saved_);
  for (std::string line; std::getline(lines, line);) {
    std::string kind, address, encoded;
    std::istringstream(line) >> kind >> address >> encoded;
    is_same_cluster |= kind == "seed" && std::ranges::count(seeds_, address) > 0;
    const auto at = Endpoint::parse(address);
    const auto name = crypto::from_base64(encoded);
    if (kind == "member" && at && name && !name->empty() && missing_.size() < kMembersMax)
      missing_.emplace(as_string_view(*name), *at);
  }
  if (!is_same_cluster) missing_.clear();
}

// Continues after the first success, because members that start later may not know this one.
void KnownMembers::redial() {
  swim::Agent& agent = driver_.agent();
  const Instant now = io::now();
  const bool has_expired = now - started_ > agent.swim().config().tombstone_timeout;
  std::erase_if(missing_,
                [&](const auto& entry) { return has_expired || agent.member(entry.first); });
  if (missing_.empty()) return schedule_save();
  has_redialed_ = true;
  for (const auto& [name, at] : missing_) agent.redial(now, name, at);
  driver_.loop().set(redial_alarm_, now + std::min(now - started_, kRedialIntervalMax));
}

void KnownMembers::handle(const swim::Event& event) {
  if (std::holds_alternative<swim::JoinDone>(event) && !has_redialed_ &&
      !driver_.agent().swim().is_alone())
    missing_.clear();
  if (std::holds_alternative<swim::Joined>(event) || std::holds_alternative<swim::Updated>(event) ||
      std::holds_alternative<swim::Left>(event) || std::holds_alternative<swim::Reaped>(event))
    schedule_save();
}

// Includes failed members, or an outage would erase those that stopped first (serf#333).
std::string KnownMembers::text() const {
  const swim::Agent& agent = driver_.agent();
  std::vector<swim::MemberInfo> members = agent.members();
  std::erase_if(members, [&](const swim::MemberInfo& member) {
    return member.state == swim::State::kLeft || member.name == agent.swim().config().name;
  });
  std::stable_partition(members.begin(), members.end(),
                        [](const auto& member) { return member.state != swim::State::kDead; });
  for (const auto& [name, at] : missing_) {
    if (!agent.member(name)) members.push_back({.name = name, .endpoint = at});
  }
  members.resize(std::min(members.size(), kMembersMax));
  std::string out;
  for (const std::string& seed : seeds_) out += "seed " + seed + "\n";
  for (const swim::MemberInfo& member : members)
    out +=
        "member " + member.endpoint.text() + " " + crypto::to_base64(bytes_of(member.name)) + "\n";
  return out;
}

void KnownMembers::schedule_save() {
  if (!is_closed_) driver_.loop().set_if_earlier(save_alarm_, io::now() + kSaveDelay);
}

void KnownMembers::save() {
  if (writer_.valid() && writer_.wait_for(0s) == std::future_status::timeout)
    return schedule_save();
  std::string current = text();
  if (current == saved_) return;
  saved_ = std::move(current);
  writer_ = std::async(std::launch::async, write_members, path_, saved_);
}

void KnownMembers::close(bool keep_members) {
  if (std::exchange(is_closed_, true)) return;
  for (const io::Alarm alarm : {redial_alarm_, save_alarm_})
    driver_.loop().set(alarm, std::nullopt);
  if (writer_.valid()) writer_.wait();
  const std::string last = keep_members ? text() : "";
  if (last != saved_) write_members(path_, last);
}

}  // namespace ginnel::gossip
