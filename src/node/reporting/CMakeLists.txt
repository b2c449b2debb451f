ginnel_module(node_reporting NODE
  SOURCES link_map.cc sighting_service.cc status_view.cc
  DEPS ginnel_node_routing)
