// The C reference (skywind3000/kcp) as an end for kcp_core.cc, in its fast mode. It is no Debian
// package, so it is measured only if its folder is named: cmake -DGINNEL_IKCP=DIR build/release
#pragma once
#include <ikcp.h>

#include <memory>

#include "kcp_link.h"

namespace ginnel::bench {

class Reference {
 public:
  explicit Reference(const Load& load)
      : window_(static_cast<int>(load.window)), message_(load.bytes) {
    ikcp_nodelay(kcp_.get(), 1, 10, 2, 1);
    ikcp_wndsize(kcp_.get(), window_, window_);
    ikcp_setoutput(kcp_.get(), [](const char* bytes, int size, ikcpcb*, void* user) {
      auto& self = *static_cast<Reference*>(user);
      self.out_->put(self.now_ms_, std::as_bytes(std::span(bytes, static_cast<std::size_t>(size))));
      return 0;
    });
  }

  void input(std::int64_t, ConstBytes bytes) {
    ikcp_input(kcp_.get(), reinterpret_cast<const char*>(bytes.data()), std::ssize(bytes));
  }
  std::size_t use(bool sends) {
    const auto size = static_cast<int>(message_.size());
    while (sends && ikcp_waitsnd(kcp_.get()) < 2 * window_)
      ikcp_send(kcp_.get(), message_.data(), size);
    std::size_t count = 0;
    while (ikcp_recv(kcp_.get(), message_.data(), size) > 0) ++count;
    return count;
  }
  void turn(std::int64_t now_ms, Link& out) {
    out_ = &out;
    now_ms_ = now_ms;
    ikcp_update(kcp_.get(), static_cast<IUINT32>(now_ms));
  }

 private:
  std::unique_ptr<ikcpcb, void (*)(ikcpcb*)> kcp_{ikcp_create(1, this), ikcp_release};
  int window_;
  std::vector<char> message_;
  Link* out_ = nullptr;
  std::int64_t now_ms_ = 0;
};

}  // namespace ginnel::bench
