// Declares the types that Node holds or returns by reference.
#pragma once

namespace ginnel::records {
class Authority;
class Registry;
}  // namespace ginnel::records

namespace ginnel::wire {
struct DnsSettings;
}

namespace ginnel::node {

// Subsystems
struct Admin;
class Coordination;
class Hub;
class Members;
class Messaging;
class Paths;
struct Reporting;
class Routing;
class Sessions;
class Trust;

// Components
class AclEnforcer;
class AdminKeys;
class AdminSigner;
class Administration;
class CertificateManager;
class CopyManager;
class Directory;
class DirectoryClient;
class ElectionManager;
class GossipCluster;
class HealthReports;
class HubClient;
class IdleTracker;
class KvService;
class LanDiscovery;
class LinkMap;
class LinkRepairManager;
class LocalEndpoints;
class LockService;
class Lookups;
class MessageReceiver;
class MessageSender;
class Pings;
class Pins;
class PortSearchManager;
class RecordService;
class Registrar;
class RelayServer;
class RelayShaper;
class RouteSelector;
class SessionTable;
class SightingService;
class StatusView;
class Streams;
class Subscriptions;
class TransportManager;
class WgClientList;
class WgClientManager;

// State
struct LocalIdentity;
struct NameHolder;
struct NodeState;
struct PersistentState;

}  // namespace ginnel::node
