#include <gmock/gmock.h>

#include "config/load.h"

namespace ginnel::config {
namespace {

TEST(PortKeys, BarePortsMeanLoopback) {
  const LoadedConfig loaded = load(R"(
    ports.serve = ["8000", "22 to 2222", "80 to 192.168.1.5:8080"]
    ports.forward = ["localhost:5433 to db:5432"]
    proxy.listen = 1080)");
  ASSERT_TRUE(loaded.problems.empty());
  const Config::Ports& ports = loaded.config.ports;
  EXPECT_EQ(ports.serve.at(8000).text(), "127.0.0.1:8000");
  EXPECT_EQ(ports.serve.at(22).text(), "127.0.0.1:2222");
  EXPECT_EQ(ports.serve.at(80).text(), "192.168.1.5:8080");
  EXPECT_EQ(ports.forward.at(0), (PortForward{*Endpoint::parse("127.0.0.1:5433"), "db", 5432}));
  EXPECT_EQ(loaded.config.proxy.listen, Endpoint::parse("127.0.0.1:1080"));
}

TEST(PortKeys, RejectsInvalidAndDuplicateEntries) {
  for (const char* text :
       {"proxy.listen = '0.0.0.0:1080'", "proxy.listen = 0", "ports.serve = ['65536']",
        "ports.serve = ['10.0.0.1:80']", "ports.serve = ['80', '80 to 81']",
        "ports.forward = ['80']", "ports.forward = ['80 to db']",
        "ports.forward = ['80 to a:1', '80 to b:1']",
        "ports.forward = ['80 to a:1']\nproxy.listen = 80",
        "proxy.listen = 80\nports.serve = ['80']",
        "ports.serve = ['1 to 0.0.0.0:80']\nproxy.listen = 80"})
    EXPECT_EQ(load(text).problems.size(), 1u) << text;
}

}  // namespace
}  // namespace ginnel::config
