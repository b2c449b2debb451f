#include "daemon/node_page.h"

#include <pwd.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>

#include "daemon/counters.h"
#include "daemon/web_ui/tap.h"
#include "io/clock.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

// `http.listen = "auto"` tries these ports. If all are taken, the node has no page.
constexpr std::uint16_t kFirstPagePort = 7780;
constexpr std::uint16_t kLastPagePort = 7879;
// A configured port may become free later, and a configured address may appear later.
constexpr Nanoseconds kListenAgain = 3s;
// Runs of `ginnel ping` count from 1, and never get this far.
constexpr std::uint64_t kRollCallPing = std::uint64_t{1} << 62;

std::optional<uid_t> user_called(const std::string& name) {
  uid_t number = 0;
  const char* const end = name.data() + name.size();
  const auto read = std::from_chars(name.data(), end, number);
  if (read.ec == std::errc() && read.ptr == end) return number;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): only the control thread looks up users
  if (const passwd* entry = getpwnam(name.c_str())) return entry->pw_uid;
  spdlog::warn("http.users: this host has no user {} [E_CONFIG_VALUE]", name);
  return std::nullopt;
}

// Also with 0.0.0.0: a page that is open to others must not look like a private one.
std::string page_url(const Endpoint& at) { return "http://" + at.text(); }

}  // namespace

NodePage::NodePage(Engine& engine, ControlSocket& control, const TrafficRates& rates)
    : engine_(engine),
      control_(control),
      rates_(rates),
      again_(engine.loop().add_alarm([this] { listen(); })),
      site_(engine.loop(), std::bind_front(&NodePage::answer, this)) {
  configure();
}

NodePage::~NodePage() { engine_.loop().remove(again_); }

void NodePage::configure() {
  const config::Config::Http& http = engine_.config().http;
  page::Gate gate = configured_gate();
  const auto same_place = http.enable && wanted_ == http.listen ? at_ : std::nullopt;
  if (same_place && gate == gate_) return;
  wanted_ = http.listen;
  gate_ = std::move(gate);
  site_.close();
  at_.reset();
  trouble_.reset();
  engine_.loop().set(again_, std::nullopt);
  if (same_place && listen_at(*same_place)) return;
  if (http.enable) listen();
}

page::Gate NodePage::configured_gate() const {
  const config::Config::Http& http = engine_.config().http;
  page::Gate out{.names = http.names};
  if (http.listen && !http.listen->address.is_loopback()) {
    const std::string& name = engine_.node().self().name;
    const std::string& network = engine_.prepared().identity.enrolment.network_name;
    out.names.insert(out.names.end(), {name, name + "." + network + ".ginnel.internal"});
  } else if (std::ranges::count(http.users, std::string("*")) == 0) {
    out.users = std::set<uid_t>{0, geteuid()};
    for (const std::string& name : http.users) {
      if (const auto user = user_called(name)) out.users->insert(*user);
    }
  }
  return out;
}

void NodePage::listen() {
  if (!wanted_) return listen_on_free_port();
  const auto done = listen_at(*wanted_);
  if (done) return trouble_.reset();
  const Error error{done.error().code, "no page and no metrics: " + done.error().text,
                    "set another http.listen, then: ginnel config reload"};
  if (!std::exchange(trouble_, error)) spdlog::warn("{} [{}]", error.text, code_name(error.code));
  engine_.loop().set(again_, io::now() + kListenAgain);
}

// Nobody has asked for this page, so a failure is no problem of the node's health.
void NodePage::listen_on_free_port() {
  for (std::uint16_t port = kFirstPagePort;; ++port) {
    const auto done = listen_at({Address::v4(127, 0, 0, 1), port});
    if (done) return;
    if (done.error().code == Errc::kPortBusy && port < kLastPagePort) continue;
    return spdlog::info("no page and no metrics: {}", done.error().text);
  }
}

Result<void, Error> NodePage::listen_at(const Endpoint& at) {
  if (auto done = site_.listen(at, gate_); !done) return done;
  at_ = at;
  spdlog::info("the page is at {}", page_url(at));
  return {};
}

void NodePage::describe(DaemonFacts& facts) const {
  if (at_) facts.page = page_url(*at_);
  if (trouble_) facts.had_by_others.push_back(*trouble_);
}

void NodePage::answer(const control_api::Request& request,
                      const control_api::Responder& responder) {
  if (request.target == "/v1/rates") return responder.ok(rates_.history().document(io::now()));
  if (request.target == "/v1/silent") return responder.ok(call_roll());
  if (request.target != "/metrics") return control_.answer(request, responder);
  responder.metrics(
      page::metrics_text(document("/v1/status"), document("/v1/members"), counters_of(engine_)));
}

// For paths that are answered at once.
std::string NodePage::document(const std::string& path) {
  const auto out = std::make_shared<std::string>();
  control_.answer({"GET", path}, page::tap([out](std::string text) { *out = std::move(text); }));
  return std::move(*out);
}

// Makes one round, and returns the document with the silent peers. Only the feed asks for it.
std::string NodePage::call_roll() {
  const Instant now = io::now();
  node::Node& node = engine_.node();
  if (roll_call_.wants_peers(now)) roll_call_.choose(now, node.look().status(now).peers);
  const auto round = roll_call_.round([&](const Id& id) { return node.look().peer_info(now, id); });
  for (const Id& id : round.to_ping) (void)node.pings().send(now, id.text(), kRollCallPing, 0, 0);
  engine_.pump();
  auto silent = nlohmann::json::array();
  for (const Id& id : round.silent) silent.push_back(id.text());
  return dump({{"v", 1}, {"peers", std::move(silent)}});
}

}  // namespace ginnel::runtime
