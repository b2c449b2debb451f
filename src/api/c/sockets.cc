// C API: sockets.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

ginnel_subscription* keep_path(SocketPath& from, char* path) {
  if (path) copy_text(from.path, path, GINNEL_SOCKET_PATH_SIZE);
  return new ginnel_subscription{std::move(from.subscription)};
}

void report_identity(ginnel_identity_fn callback, void* user, const PeerIdentity& peer) {
  const std::vector<const char*> tags = to_c_strings(peer.tags);
  const std::string id = peer.id.text();
  const ginnel_identity view{sizeof view, id.c_str(), peer.name.c_str(), tags.data(),
                             peer.owner.c_str()};
  callback(user, &view);
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_subscription* ginnel_listen(ginnel_node* node, uint16_t port, int* fd,
                                   char path[GINNEL_SOCKET_PATH_SIZE], ginnel_error* error) {
  ginnel_subscription* out = nullptr;
  call(
      node && (fd || path), error, [&] { return node->node.listen(port); },
      [&](ginnel::ListeningSocket listener) {
        out = keep_path(listener, path);
        if (fd) *fd = listener.socket.release();
      });
  return out;
}

ginnel_subscription* ginnel_forward(ginnel_node* node, const char* peer, uint16_t port,
                                    const ginnel_forward_options* options,
                                    char path[GINNEL_SOCKET_PATH_SIZE], ginnel_error* error) {
  ginnel_subscription* out = nullptr;
  call(
      node && peer && path, error,
      [&] { return node->node.forward(peer, port, with_timeout<ginnel::ForwardOptions>(options)); },
      [&](ginnel::SocketPath forwarded) { out = keep_path(forwarded, path); });
  return out;
}

int ginnel_whois(ginnel_node* node, int fd, ginnel_identity_fn callback, void* user,
                 ginnel_error* error) {
  return call(
      callback != nullptr, error, [&] { return node ? node->node.whois(fd) : ginnel::whois(fd); },
      std::bind_front(report_identity, callback, user));
}

int ginnel_receive(ginnel_node* node, int fd, void* buffer, size_t size, size_t* received,
                   ginnel_error* error) {
  return call(
      buffer && received, error,
      [&] {
        return ginnel::receive(fd, {static_cast<std::byte*>(buffer), size},
                               node ? &node->node : nullptr);
      },
      [&](std::size_t count) { *received = count; });
}

int ginnel_whois_address(ginnel_node* node, const char* address, ginnel_identity_fn callback,
                         void* user, ginnel_error* error) {
  return call(
      node && address && callback, error, [&] { return node->node.whois(address); },
      std::bind_front(report_identity, callback, user));
}

ginnel_future* ginnel_dial(ginnel_node* node, const char* peer, uint16_t port, int64_t timeout_ms) {
  return start_future(
      node && peer, [&] { return node->node.dial(peer, port, to_timeout(timeout_ms)); },
      [](ResultView& view, ginnel::Socket& socket) {
        view.text = view.keep(socket.peer().text()).c_str();
        view.fd = socket.release();
      });
}

}  // extern "C"
