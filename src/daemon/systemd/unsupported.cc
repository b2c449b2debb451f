// Used when GINNEL_WITH_SYSTEMD is off: the daemon logs to stderr and publishes names in
// /etc/hosts.
#include "daemon/systemd/resolved.h"
#include "daemon/systemd/systemd.h"

namespace ginnel {

void systemd::notify(const char*) {}
void systemd::store_descriptor(const io::Fd&) {}
io::Fd systemd::take_stored_descriptor() { return {}; }

std::shared_ptr<spdlog::sinks::sink> systemd::journal_sink() { return nullptr; }

std::unique_ptr<daemon::Resolved> daemon::Resolved::connect(std::string_view, std::string_view) {
  return nullptr;
}

// These are never called, because no object exists.
daemon::Resolved::~Resolved() = default;
Result<void, Error> daemon::Resolved::set_link(const LinkDnsConfig&) { return {}; }
void daemon::Resolved::revert(std::uint32_t) {}
int daemon::Resolved::fd() const { return -1; }
bool daemon::Resolved::take_changes() { return false; }
std::optional<bool> daemon::Resolved::is_set() { return false; }
bool daemon::Resolved::is_running() { return false; }

}  // namespace ginnel
