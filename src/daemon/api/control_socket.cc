#include "daemon/api/control_socket.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include "base/problem_ids.h"
#include "io/clock.h"
#include "io/file.h"
#include "io/linux/disk.h"
#include "io/linux/privileges.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kOpenRetryInterval = 5s;

}  // namespace

ControlSocket::ControlSocket(const ApiSources& sources, std::filesystem::path path)
    : sources_(sources),
      path_(std::move(path)),
      roles_(sources.engine.config().control),
      retry_alarm_(sources.engine.loop().add_alarm([this] { retry_open(); })) {}

ControlSocket::~ControlSocket() { sources_.engine.loop().remove(retry_alarm_); }

Result<void, Error> ControlSocket::open() {
  auto opened = listen();
  if (opened) return {};
  const auto disk = io::check_disk_writable(path_.parent_path());
  if (!disk) return opened;
  spdlog::error("cannot open the control socket; commands will not reach this node: {} [E_DISK]",
                disk->text);
  sources_.engine.loop().set(retry_alarm_, io::now() + kOpenRetryInterval);
  return {};
}

void ControlSocket::retry_open() {
  const auto check = [directory = path_.parent_path()]() -> Result<void, Error> {
    if (const auto problem = io::check_disk_writable(directory)) return Fail(*problem);
    return {};
  };
  sources_.engine.disk().run(check, [this](const Result<void, Error>& writable) {
    if (writable && listen()) return spdlog::info("control socket opened");
    sources_.engine.loop().set(retry_alarm_, io::now() + kOpenRetryInterval);
  });
}

Result<void, Error> ControlSocket::listen() {
  // /run is cleared at boot. The directory can be world-searchable because the socket has its own
  // permissions.
  if (auto created = io::make_directory(path_.parent_path(), 0755); !created)
    return Fail(created.error());
  api_ = std::make_unique<ApiRouter>(sources_);
  auto server = local_api::Server::listen(
      path_, [this, &loop = sources_.engine.loop()](const local_api::Request& request,
                                                    const local_api::Responder& responder) {
        loop.post([this, request, responder] {
          api_->look_up_and_handle(roles_.grant_of(request), request, responder);
        });
      });
  if (!server) return Fail(server.error());
  server_ = *std::move(server);
  // Failure is not fatal: the overlay may be the only way to reach this host.
  if (const auto granted = grant_group_access(); !granted)
    spdlog::error("the groups in [control] have no access: cannot {} [E_CONFIG_VALUE]",
                  granted.error().text);
  return {};
}

// Users without a role cannot even connect, so they cannot occupy connections or buffers.
Result<void, Error> ControlSocket::grant_group_access() const {
  const std::set<gid_t> groups = roles_.groups();
  if (groups.empty()) return {};
  const std::filesystem::path directory = path_.parent_path();
  using std::filesystem::perms;
  std::error_code ignored;
  if ((std::filesystem::status(directory, ignored).permissions() & perms::others_exec) ==
      perms::none) {
    if (auto done = io::restrict_to_groups(directory, groups, X_OK); !done) return done;
  }
  return io::restrict_to_groups(path_, groups, R_OK | W_OK);
}

void ControlSocket::handle_request(const local_api::Request& request,
                                   const local_api::Responder& responder, ApiRole role) {
  if (api_) return api_->handle_request(ApiGrant(role), request, responder);
  responder.fail({Errc::kFile, "the node has no control socket", hints::kRepairDisk});
}

void ControlSocket::handle(const node::Event& event) {
  if (api_) api_->handle(event);
}

std::size_t ControlSocket::drops() const {
  return (server_ ? server_->drops() : 0) + (api_ ? api_->evictions() : 0);
}

}  // namespace ginnel::daemon
