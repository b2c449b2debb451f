#include "daemon/control_socket.h"

#include <grp.h>
#include <spdlog/spdlog.h>

#include <cerrno>
#include <cstring>

#include "daemon/control_api.h"
#include "daemon/daemon.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/file.h"
#include "io/system_error.h"

namespace ginnel::runtime {
namespace {

constexpr Nanoseconds kOpenAgain = 5s;

}  // namespace

ControlSocket::ControlSocket(Daemon& daemon, std::filesystem::path path)
    : daemon_(daemon),
      path_(std::move(path)),
      again_(daemon.loop().add_alarm([this] { open_again(); })) {}

ControlSocket::~ControlSocket() { daemon_.loop().remove(again_); }

Result<void, Error> ControlSocket::open() {
  auto opened = listen();
  if (opened) return {};
  const auto disk = io::disk_trouble(path_.parent_path());
  if (!disk) return opened;
  spdlog::error("no control socket, so verbs will not reach this node: {} [E_DISK]", disk->text);
  daemon_.loop().set(again_, io::now() + kOpenAgain);
  return {};
}

void ControlSocket::open_again() {
  const bool full = io::disk_trouble(path_.parent_path()).has_value();
  if (full || !listen()) return daemon_.loop().set(again_, io::now() + kOpenAgain);
  spdlog::info("the control socket is open now");
}

Result<void, Error> ControlSocket::listen() {
  // /run is empty after each boot. Everybody may enter the folder, because the socket has its own
  // mode.
  if (auto made = io::make_folder(path_.parent_path(), 0755); !made) return Fail(made.error());
  api_ = std::make_unique<ControlApi>(daemon_, path_);
  auto server = control_api::Server::listen(
      path_, [this, &loop = daemon_.loop()](const control_api::Request& request,
                                            const control_api::Responder& responder) {
        loop.post([this, request, responder] { api_->answer(request, responder); });
      });
  if (!server) return Fail(server.error());
  server_ = *std::move(server);
  let_group_in();
  return {};
}

// If the group cannot get access, the daemon runs anyway, because the overlay may be the only way
// to reach this host.
void ControlSocket::let_group_in() const {
  const std::string& name = daemon_.config().control.group;
  if (name.empty()) return;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): only the control thread looks up groups
  const group* entry = getgrnam(name.c_str());
  bool done = entry != nullptr;
  for (const auto& socket : {path_, stream_socket::path_beside(path_)})
    done = done && control_api::let_group_in(socket, entry->gr_gid);
  if (done) return;
  spdlog::error("control.group: the group {} cannot use this node: {} [E_CONFIG_VALUE]", name,
                entry == nullptr ? "this host has none of that name" : io::errno_text(errno));
}

void ControlSocket::answer(const control_api::Request& request,
                           const control_api::Responder& responder) {
  if (api_) return api_->answer(request, responder);
  responder.fail({Errc::kFile, "the node has no control socket", "ginnel help E_DISK"});
}

void ControlSocket::handle(const node::Event& event) {
  if (api_) api_->handle(event);
}

}  // namespace ginnel::runtime
