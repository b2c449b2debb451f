ginnel_module(runtime_carrier
  SOURCES bundles.cc carrier.cc connection.cc opening.cc stream.cc ways.cc
  DEPS ginnel_io ginnel_transport OpenSSL::SSL
  TESTS carrier_test.cc)
