#include "daemon/systemd/resolved.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <systemd/sd-bus.h>

#include <atomic>
#include <thread>

namespace ginnel::daemon {
namespace {

// A fake systemd-resolved on a peer-to-peer bus that records each call.
class FakeResolved {
 public:
  explicit FakeResolved(std::string denied_method = "") : denied_method_(std::move(denied_method)) {
    int pair[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair), 0);
    client_ = open(pair[0], false);
    server_ = open(pair[1], true);
    sd_bus_add_filter(server_, nullptr, handle, this);
    thread_ = std::thread([this] {
      while (!done_) {
        const int rc = sd_bus_process(server_, nullptr);
        if (rc < 0) return;  // the other end has closed the bus
        if (rc == 0) sd_bus_wait(server_, 10'000);
      }
    });
  }
  ~FakeResolved() { join(); }

  sd_bus* client() const { return client_; }  // ownership passes to Resolved
  // Simulates a restart, losing all settings, on the next call.
  void restart() { restart_pending_ = true; }
  // Stops the fake and returns the recorded calls.
  const std::vector<std::string>& calls() {
    join();
    return calls_;
  }

 private:
  static sd_bus* open(int fd, bool server) {
    sd_bus* bus = nullptr;
    sd_bus_new(&bus);
    sd_bus_set_fd(bus, fd, fd);
    sd_id128_t id{};
    id.bytes[0] = 1;
    if (server) sd_bus_set_server(bus, 1, id);
    sd_bus_set_anonymous(bus, 1);
    EXPECT_GE(sd_bus_start(bus), 0);
    return bus;
  }

  static int handle(sd_bus_message* m, void* self, sd_bus_error*) {
    // Ignores the signal Disconnected, which sd-bus itself creates if the other end closes first.
    if (!sd_bus_message_is_method_call(m, nullptr, nullptr)) return 0;
    const char* member = sd_bus_message_get_member(m);
    return static_cast<FakeResolved*>(self)->record_call(m, member);
  }

  // Lists link 7 while the settings are present.
  int reply_domains(sd_bus_message* m) const {
    sd_bus_message* reply = nullptr;
    sd_bus_message_new_method_return(m, &reply);
    sd_bus_message_open_container(reply, 'v', "a(isb)");
    const char* domain = "home.ginnel.internal";
    if (has_settings_) sd_bus_message_append(reply, "a(isb)", 1, 7, domain, 1);
    if (!has_settings_) sd_bus_message_append(reply, "a(isb)", 0);
    sd_bus_message_close_container(reply);
    const int rc = sd_bus_send(nullptr, reply, nullptr);
    sd_bus_message_unref(reply);
    return rc;
  }

  void emit_restart() {
    has_settings_ = false;
    sd_bus_emit_signal(server_, "/org/freedesktop/DBus", "org.freedesktop.DBus", "NameOwnerChanged",
                       "sss", "org.freedesktop.resolve1", "", ":1.9");
  }

  int record_call(sd_bus_message* m, const std::string& member) {
    if (member == "Get") return reply_domains(m);
    has_settings_ = true;
    if (restart_pending_.exchange(false)) emit_restart();
    std::string text = member + " " + sd_bus_message_get_signature(m, 1);
    int link = 0;
    sd_bus_message_read(m, "i", &link);
    text += " " + std::to_string(link);
    if (member == "SetLinkDNSEx") text += servers(m);
    if (member == "SetLinkDomains") text += domains(m);
    calls_.push_back(text);
    if (member == denied_method_)
      return sd_bus_reply_method_errorf(m, SD_BUS_ERROR_ACCESS_DENIED, "not you");
    return sd_bus_reply_method_return(m, "");
  }

  static std::string servers(sd_bus_message* m) {
    std::string out;
    sd_bus_message_enter_container(m, 'a', "(iayqs)");
    while (sd_bus_message_enter_container(m, 'r', "iayqs") > 0) {
      int family = 0;
      const void* bytes = nullptr;
      std::size_t size = 0;
      sd_bus_message_read(m, "i", &family);
      sd_bus_message_read_array(m, 'y', &bytes, &size);
      std::uint16_t port = 0;
      const char* name = nullptr;
      sd_bus_message_read(m, "qs", &port, &name);
      out += " " + std::to_string(family) + " " +
             to_hex(ConstBytes(static_cast<const std::byte*>(bytes), size)) + ":" +
             std::to_string(port);
      sd_bus_message_exit_container(m);
    }
    return out;
  }

  static std::string domains(sd_bus_message* m) {
    std::string out;
    const char* domain = nullptr;
    int route_only = 0;
    sd_bus_message_enter_container(m, 'a', "(sb)");
    while (sd_bus_message_read(m, "(sb)", &domain, &route_only) > 0)
      out += std::string(" ") + domain + (route_only ? " routed" : " searched");
    return out;
  }

  void join() {
    done_ = true;
    if (thread_.joinable()) thread_.join();
    server_ = sd_bus_flush_close_unref(server_);
  }

  std::string denied_method_;
  sd_bus* client_ = nullptr;
  sd_bus* server_ = nullptr;
  std::vector<std::string> calls_;
  std::atomic<bool> done_{false};
  std::atomic<bool> restart_pending_{false};
  bool has_settings_ = false;
  std::thread thread_;
};

const LinkDnsConfig kNames{
    7, {Address::v4(10, 66, 0, 2), 5300}, {"home.ginnel.internal"}, "bare.home.ginnel.internal"};

TEST(Resolved, ConfiguresAndRevertsLink) {
  FakeResolved fake;
  {
    Resolved resolved(fake.client());
    ASSERT_TRUE(resolved.set_link(kNames));
    resolved.revert(kNames.link);
  }
  EXPECT_EQ(fake.calls(),
            (std::vector<std::string>{"SetLinkDNSOverTLS is 7", "SetLinkDNSSEC is 7",
                                      "SetLinkDNSEx ia(iayqs) 7 2 0a420002:5300",
                                      "SetLinkDomains ia(sb) 7 home.ginnel.internal routed "
                                      "bare.home.ginnel.internal searched",
                                      "SetLinkDefaultRoute ib 7", "RevertLink i 7"}));
}

TEST(Resolved, DetectsRestartAndReapplies) {
  FakeResolved fake;
  {
    Resolved resolved(fake.client());
    ASSERT_TRUE(resolved.set_link(kNames));
    EXPECT_FALSE(resolved.take_changes());
    EXPECT_EQ(resolved.is_set(), true);
    fake.restart();
    ASSERT_TRUE(resolved.set_link(kNames));  // triggers the restart
    EXPECT_TRUE(resolved.take_changes());
    EXPECT_FALSE(resolved.take_changes());
    ASSERT_TRUE(resolved.set_link(kNames));
    EXPECT_EQ(resolved.is_set(), true);
  }
  EXPECT_EQ(fake.calls().size(), 15u);  // the settings outlive the object
}

TEST(Resolved, AccessDeniedRevertsLink) {
  FakeResolved fake("SetLinkDomains");
  {
    Resolved resolved(fake.client());
    const auto done = resolved.set_link(kNames);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, Errc::kPermission);
    EXPECT_EQ(done.error().text, "systemd-resolved, SetLinkDomains: not you");
  }
  EXPECT_EQ(fake.calls().back(), "RevertLink i 7");
  EXPECT_EQ(fake.calls().size(), 5u);
}

TEST(Resolved, DetectsUseFromHostConfig) {
  EXPECT_TRUE(host_uses_resolved("# stub\nnameserver 127.0.0.53\n", ""));
  EXPECT_TRUE(
      host_uses_resolved("", "passwd: files\nhosts: files resolve [!UNAVAIL=return] dns\n"));
  EXPECT_FALSE(
      host_uses_resolved("nameserver 192.0.2.1\n#nameserver 127.0.0.53\n", "hosts: files dns\n"));
}

}  // namespace
}  // namespace ginnel::daemon
