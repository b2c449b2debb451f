#include "tools/demo/cast.h"

#include <poll.h>
#include <unistd.h>

#include <deque>
#include <fstream>
#include <nlohmann/json.hpp>

namespace ginnel::demo {
namespace {

constexpr std::chrono::milliseconds kLeaveMax{5000};  // a normal leave takes a fraction of this
constexpr std::chrono::milliseconds kStartMax{10'000};
constexpr int kLookMilliseconds = 20;
constexpr std::size_t kLogLinesShown = 10;

}  // namespace

bool is_cancelled(const Result<void, Error>& done) {
  return !done && done.error().code == Errc::kCancelled;
}

Cast::~Cast() {
  for (auto& [name, daemon] : daemons_) daemon.stop(kLeaveMax);
}

Result<void, Error> Cast::start(const Actor& actor) {
  auto started = story_.background(actor, {"up", "--foreground"}, actor.name + ".log");
  if (!started) return Fail(started.error());
  Process& daemon = daemons_.emplace(actor.name, *std::move(started)).first->second;
  if (auto opened = socket_opens(actor, daemon); !opened) return opened;
  const auto online = story_.ginnel(actor, {"wait", "--timeout", "10"});
  if (!online) return Fail(online.error());
  return {};
}

// Waits until the daemon has its socket. `wait` alone gives up soon if there is no daemon, and a
// busy machine may need longer to start one.
Result<void, Error> Cast::socket_opens(const Actor& actor, Process& daemon) {
  const std::string path = folder_ + "/" + actor.name + "/ginnel.sock";
  const Patience patience = story_.patience(kStartMax);
  while (::access(path.c_str(), F_OK) != 0) {
    const bool late = std::chrono::steady_clock::now() > patience.end;
    if (late || !daemon.runs())
      return Fail(story_.failed("ginnel up", {Errc::kInternal, "the daemon does not start", ""}));
    pollfd interrupt = {patience.interrupt_fd, POLLIN, 0};
    if (::poll(&interrupt, 1, kLookMilliseconds) > 0)
      return Fail(Error{Errc::kCancelled, "interrupted", ""});
  }
  return {};
}

std::string Cast::overlay_address(const Actor& of, const Actor& asked) {
  const auto answer = story_.quietly(asked, {"ginnel", "--dir", asked.name, "--json", "peers"});
  if (!answer) return "";
  try {
    const auto document = nlohmann::json::parse(*answer);
    for (const nlohmann::json& peer : document.at("peers")) {
      if (peer.at("name") == of.name) return peer.at("addresses").at(0).get<std::string>();
    }
  } catch (const nlohmann::json::exception&) {  // then no address is known
  }
  return "";
}

Result<void, Error> Cast::stop(const Actor& actor) {
  const auto down = story_.ginnel(actor, {"down"});
  if (!down) return Fail(down.error());
  daemons_.erase(actor.name);
  return {};
}

void Cast::kill(const Actor& actor) { daemons_.erase(actor.name); }

Result<void, Error> Cast::leave(const std::vector<const Actor*>& actors) {
  Result<void, Error> result;
  for (const Actor* actor : actors) {
    const auto left = story_.ginnel(*actor, {"leave"});
    if (!left && result) result = Fail(left.error());
    if (is_cancelled(result)) return result;
  }
  for (auto& [name, daemon] : daemons_) {
    const auto ended = daemon.finish(story_.patience(kLeaveMax), {});
    if (!ended) return Fail(story_.failed("ginnel up", ended.error()));
    if (ended->code == 0) continue;
    const std::string code = "exit " + std::to_string(ended->code);
    return Fail(story_.failed("ginnel up", {Errc::kInternal, code, ""}));
  }
  return result;
}

void Cast::show_logs() {
  for (const auto& [name, daemon] : daemons_) {
    std::ifstream log(folder_ + "/" + name + ".log");
    std::deque<std::string> last;
    for (std::string line; std::getline(log, line);) {
      last.push_back(line);
      if (last.size() > kLogLinesShown) last.pop_front();
    }
    if (last.empty()) continue;
    story_.heading("The end of " + name + ".log");
    for (const std::string& line : last) story_.say(line);
  }
}

}  // namespace ginnel::demo
