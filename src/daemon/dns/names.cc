#include "daemon/dns/names.h"

#include <spdlog/spdlog.h>

#include "base/peer_text.h"
#include "daemon/dns/hosts_text.h"
#include "io/clock.h"
#include "io/file.h"

namespace ginnel::runtime {
namespace {

// After this time, a program that changes the file or restarts systemd-resolved has usually
// finished.
constexpr Nanoseconds kSettleTime = 200ms;
// A restart of systemd-resolved takes less time than this.
constexpr Nanoseconds kReturnTime = 5s;
// The settings are also checked this often without any news, because the connection to the bus may
// have failed.
constexpr Nanoseconds kLookEvery = 60s;

std::string system_file(const char* path) {
  const auto bytes = io::read_file(path, {.bytes_max = kHostsBytesMax});
  return bytes ? std::string(text_of(*bytes)) : std::string();
}

void warn(const Error& error) { spdlog::warn("names: {} [{}]", error.text, code_name(error.code)); }
void warn_of(const Result<void, Error>& done) {
  if (!done) warn(done.error());
}

}  // namespace

Names::Names(io::EventLoop& loop, const NamesOptions& options, Tell tell)
    : loop_(loop),
      options_(options),
      tell_(std::move(tell)),
      upkeep_("the names of the network"),
      bare_(loop, [this] { use(); }) {
  alarm_ = loop_.add_alarm([this] { look(); });
  open_resolved();
  if (!resolved_) open_hosts();
  loop_.set(alarm_, io::now() + kLookEvery);
}

Names::~Names() {
  if (resolved_) loop_.unwatch(resolved_->fd());
  if (hosts_watch_) loop_.unwatch(hosts_watch_->fd());
  loop_.remove(alarm_);
}

void Names::open_resolved() {
  if (options_.addresses.empty()) return;
  auto resolved =
      connect_split_dns(system_file("/etc/resolv.conf"), system_file("/etc/nsswitch.conf"));
  if (!resolved) return;
  auto server = DnsServer::open(loop_, options_.addresses.front(), options_.network);
  if (!server) return warn(server.error());
  const NameTable& names = (*server)->names();
  const auto done = resolved->set_link(
      {options_.link, {(*server)->local()}, names.domain(), names.search_domain()});
  if (!done) return warn(done.error());
  resolved_ = std::move(resolved);
  server_ = *std::move(server);
  (void)loop_.watch(resolved_->fd(), {.read = true}, [this](io::Ready) {
    if (resolved_->take_changes()) look_soon();
  });
}

void Names::open_hosts() {
  hosts_.emplace(kHostsPath, options_.id);
  auto watch = io::FileWatch::open(kHostsPath);
  if (!watch) return warn(watch.error());
  hosts_watch_ = *std::move(watch);
  (void)loop_.watch(hosts_watch_->fd(), {.read = true}, [this](io::Ready) {
    if (hosts_watch_->take_changes()) look_soon();
  });
}

void Names::set(const NameTable::Names& names) {
  names_ = names;
  use();
}

bool Names::are_in_place(std::string_view name) {
  if (!bare_.is_settled(name)) return false;
  use();  // the answers may have come just now
  return true;
}

void Names::use() {
  std::set<std::string> bare = bare_.free_of(names_);
  for (const std::string& taken : names_in_hosts(system_file(kHostsPath), bare)) bare.erase(taken);
  if (server_) server_->names().set(names_, bare);
  if (hosts_) write_hosts(bare);
}

void Names::write_hosts(const std::set<std::string>& bare) {
  std::vector<std::pair<std::string, std::string>> lines;
  for (const auto& [name, addresses] : names_) {
    for (const Address& address : addresses) lines.emplace_back(name, address.text());
  }
  note_written(hosts_->write(hosts_lines(options_.network, std::move(lines), bare)));
}

std::optional<Error> Names::names_elsewhere() const {
  constexpr std::size_t kShown = 3;
  const std::set<std::string> names = hosts_ ? hosts_->names_elsewhere() : bare_.elsewhere();
  if (names.empty()) return std::nullopt;
  std::string list;
  std::size_t shown = 0;
  for (const std::string& name : names) {
    if (shown++ == kShown) break;
    list += (list.empty() ? "" : ", ") + name;
  }
  if (names.size() > kShown) list += " and " + std::to_string(names.size() - kShown) + " more";
  return Error{Errc::kNameClash,
               "another network on this host was the first to have the short names " + list,
               "write " + *names.begin() + "." + domain_of(options_.network)};
}

// If the file was read-only from the start, doctor reports it. If writing fails only later, the
// usual reason is a systemd unit: the unit may write to one file, and that file was replaced by
// another one.
void Names::note_written(const Result<void, Error>& done) {
  const std::string before = std::exchange(write_trouble_, "");
  written_ = written_ || done;
  if (done || !written_) return;
  write_trouble_ = done.error().text + "; under systemd a restart of the unit mends it";
  if (write_trouble_ != before) warn(done.error());
}

void Names::look_soon() {
  if (!std::exchange(looks_soon_, true)) loop_.set(alarm_, io::now() + kSettleTime);
}

bool Names::is_intact() { return hosts_ ? hosts_->is_intact() : resolved_->is_set(); }

Result<void, Error> Names::put_back() {
  return hosts_ ? hosts_->write_again() : resolved_->set_again();
}

void Names::look() {
  looks_soon_ = false;
  const bool missed = resolved_ && !resolved_->is_running();
  if (missed && !std::exchange(resolved_missed_, true))
    return loop_.set(alarm_, io::now() + kReturnTime);
  resolved_missed_ = false;
  if (missed) {
    spdlog::warn("names: systemd-resolved has ended; they stand in {} from now on", kHostsPath);
    loop_.unwatch(resolved_->fd());
    resolved_.reset();
    server_.reset();
    open_hosts();
  }
  const Instant now = io::now();
  const char* loss = hosts_ ? "another program wrote /etc/hosts without them"
                            : "systemd-resolved has forgotten where to ask for them";
  if (is_intact()) {
    upkeep_.handle_intact(now);
  } else if (upkeep_.handle_loss(now, loss)) {
    const auto done = put_back();
    hosts_ ? note_written(done) : warn_of(done);
  }
  while (const auto news = upkeep_.poll_news()) tell_(*news);
  use();  // names of other programs may have changed
  loop_.set(alarm_, earlier(now + kLookEvery, upkeep_.next_timeout()));
}

}  // namespace ginnel::runtime
