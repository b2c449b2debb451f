// Two gossip members in one process form a cluster and replicate a key. Then one leaves.
#include <ginnel/memberlist.h>

#include <cstdio>
#include <thread>

using ginnel::gossip::Memberlist;
using namespace std::chrono_literals;

int main() {
  Memberlist a =
      Memberlist::create({.name = "a", .bind = "127.0.0.1:0", .preset = "local"}).value();
  Memberlist b =
      Memberlist::create({.name = "b", .bind = "127.0.0.1:0", .preset = "local"}).value();
  b.join({a.address()}).value();
  for (const auto& member : b.members()) {
    std::printf("%s at %s\n", member.name.c_str(), member.address.c_str());
  }
  a.metadata().put("greeting", "hello").value();
  for (int tries = 0; tries < 1500 && !b.metadata().get("greeting").value(); ++tries) {
    std::this_thread::sleep_for(10ms);
  }
  const auto greeting = b.metadata().get("greeting").value();
  if (!greeting) return 1;
  std::printf("b received a's greeting: %s\n", greeting->text().c_str());
  b.leave().value();
  return 0;
}
