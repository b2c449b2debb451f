find_package(spdlog REQUIRED)

ginnel_module(runtime_names
  SOURCES ask_resolver.cc bare_names.cc dns_message.cc dns_server.cc guest_dns.cc hosts_file.cc hosts_text.cc name_table.cc names.cc resolved.cc
  DEPS ginnel_runtime_upkeep ginnel_base ginnel_io
  TESTS bare_names_test.cc dns_message_test.cc dns_server_test.cc hosts_file_test.cc hosts_text_test.cc name_table_test.cc resolved_test.cc)
# resolv is a part of glibc. It reads the answers of DNS servers.
target_link_libraries(ginnel_runtime_names PRIVATE spdlog::spdlog systemd resolv)
