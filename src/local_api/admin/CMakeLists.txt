# The administrative calls of the local API, which both the daemon and embedded nodes serve.
ginnel_module(admin COLD NODE
  SOURCES admin_api.cc commands.cc key_commands.cc listings.cc audit_listing.cc policy.cc
    level.cc root_change.cc
  DEPS ginnel_setup ginnel_status)
target_compile_definitions(ginnel_admin PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")
