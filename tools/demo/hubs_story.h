// `./dev demo hubs`: three hubs on loopback. The Master is killed, another hub follows, and no
// message between two peers is lost.
#pragma once
#include <ginnel/error.h>

#include <vector>

#include "tools/demo/cast.h"

namespace ginnel::demo {

class HubsStory {
 public:
  HubsStory(Story& story, const std::string& folder) : story_(story), cast_(story, folder) {}

  // Errors: kCancelled, or the error that ended the story early. That error was already shown and
  // counted.
  Result<void, Error> play();

 private:
  using Done = Result<void, Error>;
  struct Master {
    std::string name;
    std::uint64_t fence = 0;
    int voters = 0;
  };

  Done start_hubs();
  Done start_hub(const Actor& hub);
  Done start_peers();
  Done start_peer(const Actor& peer);
  Done all_vote();
  Done lose_the_master();
  Done join_by_another();
  Done send(int from, int to);
  Done heard_all(Process& subscriber);
  Done end();
  // Who is Master, as alice knows it. An empty name: nobody.
  Master master();
  // Waits until there is another Master than `before`, and at least so many voters.
  Result<Master, Error> next_master(const std::string& before, int voters);

  Story& story_;
  Cast cast_;
  std::vector<Actor> hubs_{{"paris", "", ""}, {"tokyo", "", ""}, {"lima", "", ""}};
  Actor alice_{"alice", "", ""}, bob_{"bob", "", ""}, carol_{"carol", "", ""};
};

}  // namespace ginnel::demo
