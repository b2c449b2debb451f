# Separate from the rest, so that the core `path` needs no cryptographic library, and
# ginnel::memberlist none of the node's formats.
ginnel_module(framing SOURCES fields.cc frame.cc frame_traits.cc headers.cc DEPS ginnel_base)
if(NOT GINNEL_BUILD_NODE)
  return()
endif()

ginnel_module(wire
  SOURCES beacon.cc channel_set.cc control_message.cc dns_settings.cc fragment.cc
    hello.cc identity.cc join.cc kcp_stream.cc lock.cc network_defaults.cc network_info.cc parcel.cc
    shared_secret.cc signing.cc token.cc
  DEPS ginnel_base ginnel_crypto ginnel_framing
  TESTS control_message_test.cc datagram_test.cc fragment_test.cc frame_test.cc
    gossip_test.cc hello_test.cc identity_test.cc join_test.cc
    kcp_stream_test.cc lock_test.cc network_defaults_test.cc
    registration_test.cc shared_secret_test.cc token_test.cc
    parcel_test.cc vectors_test.cc)
