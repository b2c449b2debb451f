// Two gossip members in one process share a cluster-wide value, with the calls of pekonode.
#include <ginnel/memberlist.h>

#include <iostream>
#include <thread>

using ginnel::gossip::Memberlist;

int main() {
  auto a = Memberlist::create({.name = "a", .bind = "127.0.0.1:0"}).value();
  auto b = Memberlist::create({.name = "b", .bind = "127.0.0.1:0"}).value();
  b.set(a.address()).value();
  a.publish("hello").value();
  while (!b.read()) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  std::cout << b.get().size() << " members share " << ginnel::gossip::to_text(*b.read()) << "\n";
}
