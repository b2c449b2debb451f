// Prepares the network for the story: two NATs in network namespaces, or, if the system does not
// permit that, loopback without TUN.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>

#include "tools/demo/story.h"
#include "tools/demo/world.h"

namespace ginnel::demo {

// A temporary folder inside TMPDIR. It is removed with everything in it.
class Folder {
 public:
  static Result<Folder, Error> make();
  Folder(Folder&& other) noexcept : path_(std::exchange(other.path_, "")) {}
  Folder& operator=(Folder&&) = delete;
  ~Folder();
  const std::string& path() const { return path_; }

 private:
  explicit Folder(std::string path) : path_(std::move(path)) {}
  std::string path_;
};

struct Stage {
  Folder folder;
  std::optional<World> world;  // none: loopback
  std::string why_loopback;
  std::string hub_endpoint;
  Actor hub, alice, bob;

  bool has_tun() const { return world.has_value(); }
};

struct StageOptions {
  bool root = false;
  bool loopback = false;  // the user wants loopback
  int interrupt_fd = -1;
};

// A node that lives in a network namespace, with files of its own in /etc. Error kFile.
Result<Actor, Error> make_actor(const Folder& folder, const std::string& name,
                                const std::string& network);

// A port that was free on every address a moment ago.
Result<std::uint16_t, Error> free_udp_port();

// Errors: kFile (no temporary folder), kCancelled.
Result<Stage, Error> set_stage(const StageOptions& options);

}  // namespace ginnel::demo
