/// @file
/// Umbrella header. Ginnel connects applications by Id across LANs, clouds and NATs.
///
/// @code
///   #include <ginnel/ginnel.h>
///
///   int main() {
///     const auto token = ginnel::token_from_env();
///     auto node = ginnel::Node::join({.token = token, .name = "alice"}).value();
///     auto chat = node.on_message("chat", [](const ginnel::Message& m) {
///       std::puts(m.text().c_str());
///     });
///     node.send("bob", "chat", "hello").value();
///     node.run();
///   }
/// @endcode
///
/// - node.h: join a network, send and receive
/// - future.h: the result of a call that waits
/// - admin.h: tokens, nodes and the policy
/// - diagnostics.h: peers, hubs, paths and their subscriptions
/// - gossip.h: members, member tags and queries
/// - message.h: messages and requests
/// - headers.h: the headers of a message
/// - outbox.h: durable send
/// - stream.h: bidirectional byte streams
/// - socket.h: ordinary sockets, for existing servers and clients
/// - lock.h: distributed locks and the Master
/// - kv.h: linearizable, durable key-value store
/// - metadata.h: eventually consistent data on every node
/// - query.h: gossip queries to many members
/// - types.h: status snapshots of peers, hubs and paths
/// - error.h, result.h: error handling
/// - id.h: node identifiers
#pragma once
#include <ginnel/admin.h>
#include <ginnel/connection.h>
#include <ginnel/diagnostics.h>
#include <ginnel/error.h>
#include <ginnel/gossip.h>
#include <ginnel/headers.h>
#include <ginnel/id.h>
#include <ginnel/inbox.h>
#include <ginnel/kv.h>
#include <ginnel/lock.h>
#include <ginnel/message.h>
#include <ginnel/metadata.h>
#include <ginnel/node.h>
#include <ginnel/outbox.h>
#include <ginnel/query.h>
#include <ginnel/remedy.h>
#include <ginnel/result.h>
#include <ginnel/socket.h>
#include <ginnel/stream.h>
#include <ginnel/subscription.h>
#include <ginnel/types.h>
