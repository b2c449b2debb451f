// Finds the reason why a hub is not online from everything that the node knows about it. This is
// the one place that decides; the texts are those of base/causes.h.
//
//   trouble_of({.hub = "hub-a", .refused = RefusedCode::kRevoked})  ->  E_REVOKED, …
//
// HubTroubles finds out which reasons are new, for `log` and `events`.
//
// Pure. STUN answers are not authenticated: they only help to word messages for people, and no
// decision depends on them.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/causes.h"
#include "proto/control/hello.h"

namespace ginnel::node {

struct HubFacts {
  std::string hub;  // its name, else its address
  bool has_address = true;
  bool wrong_network = false;
  bool by_secret = false;                       // the network uses a shared secret
  std::optional<control::RefusedCode> refused;  // it refused our HELLO, or we refused its
  std::string why_revoked{};                    // in the hub's words; may be empty
  bool answers = false;                         // to STUN
  std::optional<Nanoseconds> clock_ahead;       // its clock minus ours, if the hub told it
  Wall clock{};                                 // ours at that moment
  bool is_alone = false;                        // no other hub is online
  bool we_are_hub = false;
  bool others_agree = false;  // another hub is online, so our clock is right
};

Error trouble_of(const HubFacts& facts);

class HubTroubles {
 public:
  // A hub that is away for a shorter time is not reported.
  static constexpr Nanoseconds kPatience = 3s;
  static constexpr Nanoseconds kLook = 1s;

  // `now_true`: the reasons by hub. Returns those that have lasted and were not reported under this
  // code yet.
  std::vector<Error> take_news(Instant now, const std::map<std::string, Error>& now_true);
  // Set while something is wrong.
  std::optional<Instant> next_look() const { return next_; }

 private:
  struct Row {
    Errc code;
    Instant since;
    std::optional<Errc> told;
  };
  std::map<std::string, Row> rows_;
  std::optional<Instant> next_;
};

}  // namespace ginnel::node
