// The minimal gossip program, which is compiled without exceptions. Two members form a cluster.
#include <ginnel/memberlist.h>

int main() {
  using ginnel::gossip::Memberlist;
  auto a = Memberlist::create({.name = "a", .bind = "127.0.0.1:0"});
  auto b = Memberlist::create({.name = "b", .bind = "127.0.0.1:0"});
  return a && b && b->join({a->address()}).get() && b->members().size() == 2 ? 0 : 1;
}
