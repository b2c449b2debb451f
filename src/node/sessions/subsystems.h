// The subsystems whose traffic a session carries.
#pragma once

namespace ginnel::node {

class Coordination;
class Hub;
class Members;
class Messaging;
class Paths;
struct Reporting;
class Routing;
class Trust;

struct Subsystems {
  Messaging& messaging;
  Trust& trust;
  Paths& paths;
  Hub* hub;  // null unless this node is a hub
  Coordination& coordination;
  Members& members;
  Routing& routing;
  Reporting& reporting;
};

}  // namespace ginnel::node
