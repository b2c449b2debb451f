#include "daemon/gossip_agent/member.h"

#include <malloc.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <cstring>

#include "daemon/cluster/documents.h"
#include "daemon/gossip_agent/gossip_api.h"
#include "daemon/log/log.h"
#include "gossip/advertise_address.h"
#include "gossip/exposure.h"
#include "gossip/warning_text.h"
#include "io/clock.h"
#include "io/file.h"
#include "io/system_error.h"

namespace ginnel::gossip {
namespace {

constexpr int kInterrupted = 130;
// How often to check for rejected messages, and to log each kind.
constexpr Nanoseconds kDropCheckInterval = 1s;
constexpr Nanoseconds kDropLogInterval = 10s;

swim::Config preset_config(Preset preset) {
  switch (preset) {
    case Preset::kWan: return swim::Config::wan();
    case Preset::kLocal: return swim::Config::local();
    case Preset::kLan: break;
  }
  return swim::Config::lan();
}

}  // namespace

swim::AgentConfig Member::agent_config(const Options& options) {
  swim::AgentConfig out;
  out.swim = preset_config(options.preset);
  out.swim.name = options.name;
  out.swim.frame.label = options.label;
  out.swim.frame.compress = options.compress;
  if (options.advertise)
    out.swim.advertise = *options.advertise;
  else
    out.swim.advertise.address = options.bind.address;
  out.app = options.app;
  out.tags = options.tags;
  if (options.meta) out.meta = to_vector(bytes_of(*options.meta));
  return out;
}

Member::Member(Options options)
    : options_(std::move(options)), engine_(options_.bind, options_.transport) {}

Member::~Member() {
  // Destroy the servers first, because their threads post to the event loop.
  http_.reset();
  control_.reset();
}

Result<void, Error> Member::open() {
  auto signals = io::Signals::block({SIGTERM, SIGINT});
  if (!signals) return Fail(signals.error());
  signals_.emplace(*std::move(signals));
  if (auto done = lock_directory(); !done) return done;
  std::vector<crypto::AesKey> initial_keys;
  if (!options_.key_file.empty()) {
    auto keys = KeyFile::load(options_.key_file);
    if (!keys) return Fail(keys.error());
    keys_.emplace(*std::move(keys));
    initial_keys = keys_->keys();
  }
  auto opened = engine_.open(agent_config(options_), std::move(initial_keys),
                             [this](const swim::AgentEvent& event) { handle(event); });
  if (!opened) return opened;
  if (options_.saves_state) {
    const auto log = [](const std::string& text) { spdlog::error("{} [E_FILE]", text); };
    if (auto done = engine_.open_metadata(options_.socket.parent_path(), log); !done) return done;
    known_members_.emplace(options_.socket.parent_path(), engine_, options_.join);
  }
  open_joiner();
  events_ = std::make_unique<EventLog>(STDOUT_FILENO, options_.json);
  if (auto done = watch_signals(); !done) return done;
  drops_alarm_ = engine_.loop().add_alarm([this] { log_drops(); });
  engine_.loop().set(drops_alarm_, io::now() + 1s);
  return open_servers();
}

Result<void, Error> Member::lock_directory() {
  const auto directory = options_.socket.parent_path();
  if (auto created = io::make_directory(directory, 0755); !created) return Fail(created.error());
  auto lock = io::LockFile::acquire(directory / kLockFile);
  if (!lock) return Fail(lock.error());
  lock_.emplace(*std::move(lock));
  return {};
}

Result<void, Error> Member::open_servers() {
  api_ = std::make_unique<GossipApi>(*this);
  auto control = local_api::Server::listen(
      options_.socket,
      [this](const local_api::Request& request, const local_api::Responder& responder) {
        engine_.loop().post(
            [this, request, responder] { api_->handle_request(request, responder); });
      });
  if (!control) return Fail(control.error());
  control_ = *std::move(control);
  if (!options_.http) return {};
  auto http = local_api::Server::listen_http(
      *options_.http,
      [this](const local_api::Request& request, const local_api::Responder& responder) {
        engine_.loop().post(
            [this, request, responder] { api_->handle_http_request(request, responder); });
      });
  if (!http) return Fail(http.error());
  http_ = *std::move(http);
  return {};
}

Result<void, Error> Member::watch_signals() {
  return engine_.loop().watch(signals_->fd(), {.read = true}, [this](io::Ready) {
    while (const auto signal = signals_->next()) {
      if (agent().is_leaving()) return stop(kInterrupted);
      leave(/*intends_return=*/*signal == SIGTERM);  // as in serf
    }
  });
}

Result<int, Error> Member::run() {
  const Endpoint local = engine_.local();
  events_->add({.event = "ready",
                .name = options_.name,
                .bind = local.text(),
                .advertise = engine_.advertise().text(),
                .app = std::string(app_name(agent().app()))});
  if (auto started = engine_.start(); !started) return Fail(started.error());
  for (const std::string& address : options_.join) (void)engine_.seeds().add(address);
  engine_.loop().run();
  engine_.close_metadata();
  const int output_errno = events_->output_error();
  if (!outcome_ || *outcome_ != 0 || output_errno == 0) return outcome_;
  return Fail(Error{Errc::kFile, std::string("standard output: ") + io::errno_text(output_errno),
                    "later events were not printed; the member kept running and left normally"});
}

void Member::open_joiner() {
  SeedJoiner::Handlers handlers;
  handlers.joined = [this](const Endpoint& via) { on_joined(via); };
  handlers.failed = [this](const std::string& address, Errc code, const std::string& text) {
    events_->add({.event = "join_failed",
                  .address = address,
                  .code = std::string(code_name(code)),
                  .text = text});
  };
  handlers.all_failed = [this] {
    if (!options_.join_once) return;
    stop(Fail(Error{Errc::kUnreachable, "join: no seed responded",
                    "omit --join-once to retry every second"}));
  };
  engine_.enable_seeds({}, std::move(handlers));
}

Result<void, Error> Member::change_tags(const swim::serf::Tags& set,
                                        const std::vector<std::string>& del) {
  swim::serf::Tags tags = agent().tags();
  for (const auto& [key, value] : set) tags.insert_or_assign(key, value);
  for (const std::string& key : del) tags.erase(key);
  if (agent().set_tags(io::now(), std::move(tags))) return {};
  return Fail(Error{Errc::kUsage, "tags: total size exceeds 512 bytes",
                    "shorten them, or remove some with `ginnel tags --del`"});
}

void Member::on_joined(const Endpoint& via) {
  events_->add({.event = "joined", .via = via.text(), .members = agent().swim().alive_count()});
}

void Member::handle(const swim::AgentEvent& event) {
  const auto document = event_document(event, agent(), read_clocks());
  if (document) events_->add(*document);
  if (const auto* swim_event = std::get_if<swim::Event>(&event)) handle_swim(*swim_event);
  if (const auto* serf_event = std::get_if<swim::serf::SerfEvent>(&event)) {
    if (std::holds_alternative<swim::serf::KeyChanged>(*serf_event)) save_keys();
  }
  if (const auto* chosen = std::get_if<swim::AppDetected>(&event)) {
    spdlog::info("using app {}, detected from the first member contacted", app_name(chosen->app));
  }
  if (std::holds_alternative<swim::LeaveCompleted>(event)) on_left();
  if (api_) api_->handle(event);
}

void Member::handle_swim(const swim::Event& event) {
  has_lost_member_ |=
      std::holds_alternative<swim::Failed>(event) || std::holds_alternative<swim::Left>(event);
  if (const auto* taken = std::get_if<swim::NameTaken>(&event)) on_name_taken(*taken);
  if (known_members_) known_members_->handle(event);
  if (const auto text = warning_text(event, agent().swim())) spdlog::warn("{}", *text);
}

void Member::on_name_taken(const swim::NameTaken& taken) {
  // Only the first join is fatal, not the redial of a lost member.
  if (engine_.seeds().has_ever_joined() || has_lost_member_) return;
  events_->add({.event = "conflict",
                .member = member_document(taken.holder, agent(), read_clocks()),
                .other = engine_.advertise().text()});
  stop(Fail(Error{Errc::kNameTaken,
                  "join " + taken.via.text() + ": the name " + options_.name + " is in use by " +
                      taken.holder.endpoint.text(),
                  "choose another --name, or stop that member first"}));
}

void Member::save_keys() {
  if (!keys_) return;
  const auto saved = keys_->save(agent().keys());
  if (saved) return;
  spdlog::error("cannot save the updated keyring: {} [{}]", saved.error().text,
                code_name(saved.error().code));
}

void Member::leave(bool intends_return) {
  if (known_members_) known_members_->close(intends_return);
  agent().leave(io::now());
  engine_.pump();
}

void Member::on_left() {
  events_->add({.event = "left"});
  stop(0);
}

void Member::stop(Result<int, Error> outcome) {
  outcome_ = std::move(outcome);
  events_->finish();
  engine_.loop().stop();
}

// Warns about rejected messages. Otherwise a wrong key or label would look like an unreachable
// cluster.
void Member::log_drops() {
  const Instant now = io::now();
  engine_.loop().set(drops_alarm_, now + kDropCheckInterval);
  using swim::Drop;
  for (const Drop drop :
       {Drop::kWrongKey, Drop::kWrongLabel, Drop::kNotEncrypted, Drop::kUnexpectedCipher}) {
    const std::uint64_t count = agent().swim().dropped(drop);
    DropLogState& logged = drop_logs_[drop];
    if (count == logged.count || now < logged.next_log_at) continue;
    std::string local_config;
    const swim::KeyRing& ring = agent().keys();
    for (std::size_t i = 0; i < ring.size(); ++i) {
      local_config += (i == 0 ? "; our keys: " : ", ") + swim::key_fingerprint(ring.key(i));
    }
    if (drop == Drop::kWrongLabel) local_config = "; our label: \"" + options_.label + "\"";
    spdlog::warn("rejected {} messages: {}{}", count - logged.count, swim::name_of(drop),
                 local_config);
    logged = {count, now + kDropLogInterval};
  }
}

namespace {

// glibc raises its mmap threshold after a large allocation, which an unauthenticated peer can
// trigger. Fixed thresholds return large blocks to the kernel, and a single arena avoids heaps for
// mostly idle threads.
void configure_allocator() {
  constexpr int kLargeBlockBytes = 256 << 10;
  // NOLINTBEGIN(concurrency-mt-unsafe): runs before any thread starts
  mallopt(M_MMAP_THRESHOLD, kLargeBlockBytes);
  mallopt(M_TRIM_THRESHOLD, 2 * kLargeBlockBytes);
  mallopt(M_ARENA_MAX, 1);
  // NOLINTEND(concurrency-mt-unsafe)
}

}  // namespace

Result<int, Error> run_gossip(Options options) {
  if (options.key_file.empty() && !options.is_insecure) {
    const auto closed = check_keyless_bind(
        options.bind, "give all members the same --key-file, or --insecure on a trusted network");
    if (!closed) return Fail(closed.error());
  }
  configure_allocator();
  daemon::open_log(options.log);
  if (options.bind.address.is_unspecified() && !options.advertise) {
    const auto own = detect_advertise_address(options.bind.address);
    if (!own) return Fail(own.error());
    options.advertise = Endpoint{*own, 0};
  }
  Member member(std::move(options));
  if (auto opened = member.open(); !opened) return Fail(opened.error());
  const daemon::LogThread log_thread;
  return member.run();
}

}  // namespace ginnel::gossip
