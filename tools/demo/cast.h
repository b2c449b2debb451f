// The daemons of a story: they start, one may be killed, and in the end all leave.
//
//   Cast cast(story, folder);
//   cast.start(hub); …
//   cast.leave({&bob, &alice, &hub});
#pragma once
#include <ginnel/error.h>

#include <map>
#include <string>
#include <vector>

#include "tools/demo/story.h"

namespace ginnel::demo {

// `folder`: where the folders of all nodes are.
class Cast {
 public:
  Cast(Story& story, std::string folder) : story_(story), folder_(std::move(folder)) {}
  ~Cast();  // ends the daemons that still run

  // Starts the daemon and waits until it is online.
  Result<void, Error> start(const Actor& actor);
  // The IPv4 overlay address of `of`, as the node `asked` reports it. Empty: none is known.
  std::string overlay_address(const Actor& of, const Actor& asked);
  // Ends the daemon in order. It may start again.
  Result<void, Error> stop(const Actor& actor);
  // As a crash or a power cut would end it.
  void kill(const Actor& actor);
  // All leave in this order, and each daemon ends with 0.
  Result<void, Error> leave(const std::vector<const Actor*>& actors);
  // The end of each log. They are removed with the folder, so they are shown if something failed.
  void show_logs();

 private:
  Result<void, Error> socket_opens(const Actor& actor, Process& daemon);

  Story& story_;
  std::string folder_;
  std::map<std::string, Process> daemons_;  // by the actor's name
};

bool is_cancelled(const Result<void, Error>& done);

}  // namespace ginnel::demo
