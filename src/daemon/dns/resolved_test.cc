#include "daemon/dns/resolved.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <systemd/sd-bus.h>

#include <atomic>
#include <thread>

namespace ginnel::runtime {
namespace {

// The other end of a bus with two ends. It records each call as text and answers it.
class PretendedResolved {
 public:
  explicit PretendedResolved(std::string refuses = "") : refuses_(std::move(refuses)) {
    int pair[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair), 0);
    client_ = open(pair[0], false);
    server_ = open(pair[1], true);
    sd_bus_add_filter(server_, nullptr, handle, this);
    thread_ = std::thread([this] {
      while (!done_) {
        const int number = sd_bus_process(server_, nullptr);
        if (number < 0) return;  // the other end has closed the bus
        if (number == 0) sd_bus_wait(server_, 10'000);
      }
    });
  }
  ~PretendedResolved() { join(); }

  sd_bus* client() const { return client_; }  // Resolved becomes its owner
  // After its next call it ends and starts again, and has forgotten all settings.
  void restart() { restarts_ = true; }
  // Ends the simulation and returns the calls.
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
    return static_cast<PretendedResolved*>(self)->note(m, member);
  }

  // The property "Domains". It contains link 7 until the settings are forgotten.
  int answer_domains(sd_bus_message* m) const {
    sd_bus_message* reply = nullptr;
    sd_bus_message_new_method_return(m, &reply);
    sd_bus_message_open_container(reply, 'v', "a(isb)");
    const char* domain = "home.ginnel.internal";
    if (remembers_) sd_bus_message_append(reply, "a(isb)", 1, 7, domain, 1);
    if (!remembers_) sd_bus_message_append(reply, "a(isb)", 0);
    sd_bus_message_close_container(reply);
    const int number = sd_bus_send(nullptr, reply, nullptr);
    sd_bus_message_unref(reply);
    return number;
  }

  void tell_of_restart() {
    remembers_ = false;
    sd_bus_emit_signal(server_, "/org/freedesktop/DBus", "org.freedesktop.DBus", "NameOwnerChanged",
                       "sss", "org.freedesktop.resolve1", "", ":1.9");
  }

  int note(sd_bus_message* m, const std::string& member) {
    if (member == "Get") return answer_domains(m);
    remembers_ = true;
    if (restarts_.exchange(false)) tell_of_restart();
    std::string text = member + " " + sd_bus_message_get_signature(m, 1);
    int link = 0;
    sd_bus_message_read(m, "i", &link);
    text += " " + std::to_string(link);
    if (member == "SetLinkDNSEx") text += servers(m);
    if (member == "SetLinkDomains") text += domains(m);
    calls_.push_back(text);
    if (member == refuses_)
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

  std::string refuses_;
  sd_bus* client_ = nullptr;
  sd_bus* server_ = nullptr;
  std::vector<std::string> calls_;
  std::atomic<bool> done_{false};
  std::atomic<bool> restarts_{false};
  bool remembers_ = false;
  std::thread thread_;
};

const LinkNames kNames{
    7, {{Address::v4(10, 66, 0, 2), 5300}}, "home.ginnel.internal", "bare.home.ginnel.internal"};

TEST(Resolved, TellsServerAndDomainOfTheLinkAndTakesThemBack) {
  PretendedResolved pretended;
  {
    Resolved resolved(pretended.client());
    ASSERT_TRUE(resolved.set_link(kNames));
  }
  EXPECT_EQ(pretended.calls(),
            (std::vector<std::string>{"SetLinkDNSEx ia(iayqs) 7 2 0a420002:5300",
                                      "SetLinkDomains ia(sb) 7 home.ginnel.internal routed "
                                      "bare.home.ginnel.internal searched",
                                      "SetLinkDefaultRoute ib 7", "RevertLink i 7"}));
}

TEST(Resolved, ARestartIsSeenAndTheLinkIsToldAgain) {
  PretendedResolved pretended;
  {
    Resolved resolved(pretended.client());
    ASSERT_TRUE(resolved.set_link(kNames));
    EXPECT_FALSE(resolved.take_changes());
    EXPECT_TRUE(resolved.is_set());
    pretended.restart();
    ASSERT_TRUE(resolved.set_again());  // its first call is the last one before the restart
    EXPECT_TRUE(resolved.take_changes());
    EXPECT_FALSE(resolved.take_changes());
    ASSERT_TRUE(resolved.set_again());
    EXPECT_TRUE(resolved.is_set());
  }
  EXPECT_EQ(pretended.calls().size(), 10u);
}

TEST(Resolved, ARefusalIsAPermissionErrorAndLeavesTheLinkAsItWas) {
  PretendedResolved pretended("SetLinkDomains");
  {
    Resolved resolved(pretended.client());
    const auto done = resolved.set_link(kNames);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, Errc::kPermission);
    EXPECT_EQ(done.error().text, "systemd-resolved, SetLinkDomains: not you");
  }
  EXPECT_EQ(pretended.calls().back(), "RevertLink i 7");
  EXPECT_EQ(pretended.calls().size(), 3u);
}

TEST(Resolved, IsAskedWhereTheHostsResolverNamesIt) {
  EXPECT_TRUE(is_resolved_asked("# stub\nnameserver 127.0.0.53\n", ""));
  EXPECT_TRUE(is_resolved_asked("", "passwd: files\nhosts: files resolve [!UNAVAIL=return] dns\n"));
  EXPECT_FALSE(
      is_resolved_asked("nameserver 192.0.2.1\n#nameserver 127.0.0.53\n", "hosts: files dns\n"));
}

}  // namespace
}  // namespace ginnel::runtime
