// Redeems a join token at a hub. This is the part of `join` that uses the network, and it needs no
// daemon.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "config/config.h"
#include "proto/wire/join.h"
#include "proto/wire/token.h"
#include "runtime/tcp_transport/dial_planner.h"

namespace ginnel::setup {

struct RedeemRequest {
  const wire::Token& token;
  const crypto::IdentitySecret& identity;
  const crypto::SessionSecret& session;
  std::string name;
  ByteVector chain;  // the current certificate, if the node is enrolled
  Nanoseconds timeout = 15s;
  std::function<void(const std::string&)> on_progress{};  // user-facing messages
  std::optional<tcp_transport::DialPlanner> tcp{};        // if unset, only UDP is tried
  config::Config::Uplinks uplinks{};
  std::vector<config::HubAddress> via{};  // hubs to try besides those in the token
  std::stop_token stop{};                 // ends the wait for a hub with kCancelled
};

struct RedeemResult {
  ByteVector chain;
  std::string network_name;
  Prefix cidr;
  std::vector<wire::HubEntry> hubs;
};

// Tries the hubs and the host's uplinks in turn, blocking until a hub enrolls the node or
// the timeout expires.
// Errors: kTokenInvalid, kTokenUsed, kTokenExpired, kTokenRevoked, kNameTaken, kClock, kDenied
// (with the hub's reason), kHubUnreachable (with the addresses tried), kCancelled.
Result<RedeemResult, Error> redeem_token(const RedeemRequest& request);

}  // namespace ginnel::setup
