find_package(nlohmann_json 3.11 REQUIRED)
find_program(ESBUILD esbuild REQUIRED)
find_path(GINNEL_NODE_MODULES d3-force/package.json PATHS /usr/share/nodejs REQUIRED)

# The page's sources in web/ become four files, and these become files.cc.
set(web ${CMAKE_SOURCE_DIR}/web)
file(GLOB web_sources CONFIGURE_DEPENDS ${web}/*)
add_custom_command(OUTPUT files.cc
  COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${GINNEL_NODE_MODULES}
          ${ESBUILD} ${web}/index.html ${web}/icon.svg ${web}/page.css ${web}/page.js
          --bundle --minify --target=es2021 --loader:.html=copy --loader:.svg=copy
          --outdir=bundle --log-level=warning
  COMMAND ${CMAKE_COMMAND} -DFOLDER=bundle -DOUTPUT=files.cc -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${web_sources} embed.cmake
  VERBATIM)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/files.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

ginnel_module(runtime_page
  SOURCES feed.cc gate.cc metrics.cc rate_history.cc roll_call.cc site.cc tap.cc
          ${CMAKE_CURRENT_BINARY_DIR}/files.cc
  DEPS ginnel_io ginnel_runtime_control
  TESTS feed_test.cc gate_test.cc metrics_test.cc rate_history_test.cc roll_call_test.cc)
# Only headers: programs that link the installed library do not need them.
target_link_libraries(ginnel_runtime_page PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)

install(FILES ${CMAKE_SOURCE_DIR}/packaging/monitoring/alerts.yml
              ${CMAKE_SOURCE_DIR}/packaging/monitoring/dashboard.json
  DESTINATION ${CMAKE_INSTALL_DATADIR}/ginnel/monitoring)
