// Joins a gossip cluster through SEED, lists its members, and leaves when you press Enter.
#include <ginnel/memberlist.h>

#include <iostream>

int main(int argc, char** argv) {
  if (argc < 3) {
    std::cerr << "usage: memberlist NAME ADDR[:PORT] [SEED]\n";
    return 2;
  }
  // Outside a trusted network, set `keys` instead of `insecure`.
  using ginnel::gossip::Memberlist;
  auto list = Memberlist::create({.name = argv[1], .bind = argv[2], .insecure = true}).value();
  if (argc > 3) list.join({argv[3]}).value();
  for (const auto& member : list.members())
    std::cout << member.name << " at " << member.address << std::endl;
  std::cin.get();  // meanwhile, the member gossips in the background
  list.leave().value();
}
