// `./dev demo bad-link`: the same transfer over a link that loses packets, without repair and with
// it.
#pragma once
#include <ginnel/error.h>

#include "tools/demo/cast.h"
#include "tools/demo/far_world.h"
#include "tools/demo/stage.h"

namespace ginnel::demo {

class LinkStory {
 public:
  LinkStory(Story& story, const Folder& folder)
      : story_(story), folder_(folder), cast_(story, folder.path()) {}

  // Errors: kCancelled, or the error that ended the story early. That error was already shown and
  // counted.
  Result<void, Error> play(const FarWorld& world);

 private:
  using Done = Result<void, Error>;
  Done place_actors(const FarWorld& world);
  Done start();
  Done without_repair();
  Done with_repair();
  Done explain();
  Done end();
  // Bits per second that arrived at the hub.
  Result<double, Error> measure();

  Story& story_;
  const Folder& folder_;
  Cast cast_;
  Actor hub_{"hub", "", ""}, alice_{"alice", "", ""};
  double rate_before_ = 0;
};

}  // namespace ginnel::demo
