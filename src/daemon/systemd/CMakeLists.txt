if(GINNEL_WITH_SYSTEMD)
  ginnel_module(systemd COLD
    SOURCES resolved.cc systemd.cc
    DEPS ginnel_io spdlog::spdlog PkgConfig::GINNEL_SYSTEMD
    TESTS resolved_test.cc)
else()
  ginnel_module(systemd COLD SOURCES unsupported.cc DEPS ginnel_io spdlog::spdlog)
endif()
