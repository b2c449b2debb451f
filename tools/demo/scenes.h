// The scenes of the story, in order. If a scene that later ones need fails, the story ends. Any
// other failure is only counted.
#pragma once
#include <ginnel/error.h>

#include <string>

#include "tools/demo/cast.h"
#include "tools/demo/stage.h"
#include "tools/demo/story.h"

namespace ginnel::demo {

class Scenes {
 public:
  Scenes(Story& story, const Stage& stage)
      : story_(story), stage_(stage), cast_(story, stage.folder.path()) {}

  // Errors: kCancelled, or the error that ended the story early. That error was already shown and
  // counted.
  Result<void, Error> play();

 private:
  using Done = Result<void, Error>;
  void describe();
  Done start_hub();
  Done start_peers();
  Done start_peer(const Actor& actor, std::string& id);
  Done look();
  Done turn_direct();
  Done messages();
  Done exchange(const Actor& source, const Actor& target, const std::string& target_id);
  Done send_file();
  Done ip_ping();
  Done tcp();
  Done explain();
  Done leave();

  Story& story_;
  const Stage& stage_;
  Cast cast_;
  std::string alice_id_, bob_id_;
};

}  // namespace ginnel::demo
