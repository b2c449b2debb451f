ginnel_module(records
  SOURCES audit.cc authority.cc certificate.cc compaction.cc hub_binding.cc record.cc record_set.cc
    record_types.cc registry.cc replicator.cc retention.cc tombstone_index.cc wg_client.cc
  DEPS ginnel_base ginnel_crypto ginnel_wire ginnel_acl
  TESTS authority_test.cc envelope_test.cc)
