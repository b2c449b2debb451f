# Connects sockets to streams: Node::listen() and dial(), and the core of `serve` and `forward`.
if(WIN32)
  ginnel_module(sockets COLD SOURCES socket.cc unsupported.cc DEPS ginnel_api ginnel_io)
else()
  ginnel_module(sockets COLD
    SOURCES dial.cc port_forwarder.cc port_service.cc socket.cc socket_table.cc stream_bridge.cc
    DEPS ginnel_api ginnel_bridge)
endif()
