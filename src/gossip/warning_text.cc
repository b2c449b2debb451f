#include "gossip/warning_text.h"

#include "base/printable.h"
#include "proto/swim/key_mismatch.h"

namespace ginnel::gossip {
namespace {

// Gives our keys and label, and whatever the peer reports about its own. Nothing more is known,
// because memberlist messages do not identify their key.
std::string mismatch_text(const swim::KeyMismatch& mismatch, const swim::Framer& framer) {
  return std::string("cannot decode the ") + (mismatch.outbound ? "response" : "request") +
         " from " + mismatch.peer.text() + ": " + std::string(swim::name_of(mismatch.reason)) +
         "; " + swim::describe_keys_and_label(framer) + "; the peer reports (unauthenticated): " +
         (mismatch.remote_info.empty() ? "nothing" : mismatch.remote_info);
}

}  // namespace

std::optional<std::string> warning_text(const swim::Event& event, const swim::Swim& swim) {
  if (const auto* mismatch = std::get_if<swim::KeyMismatch>(&event))
    return mismatch_text(*mismatch, swim.framer());
  if (const auto* lost = std::get_if<swim::DatagramsLost>(&event)) {
    return printable(lost->member.name) + " (" + lost->member.endpoint.text() +
           ") answers probes over TCP but not over UDP; if this persists, allow UDP in both "
           "directions, because gossip needs it";
  }
  const auto* rejected = std::get_if<swim::MergeRejected>(&event);
  if (rejected == nullptr || rejected->error != swim::JoinError::kVersionMismatch)
    return std::nullopt;
  return "rejected incompatible join from " + rejected->from.text() + ": " +
         printable(rejected->reason) +
         "; unless the joiner now adopts ours, set the same `app` on all members (Go's memberlist "
         "is \"none\") [E_WRONG_APP]";
}

}  // namespace ginnel::gossip
