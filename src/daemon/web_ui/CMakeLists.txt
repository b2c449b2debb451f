if(GINNEL_WITH_WEB_UI)
  set(web ${PROJECT_SOURCE_DIR}/web)
  set(web_files ${CMAKE_CURRENT_BINARY_DIR}/web_files.cc)
  file(GLOB web_sources CONFIGURE_DEPENDS ${web}/*)
  add_custom_command(OUTPUT ${web_files}
    COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${GINNEL_NODE_MODULES}
            ${GINNEL_ESBUILD} ${web}/index.html ${web}/icon.svg ${web}/page.css ${web}/page.js
            --bundle --minify --target=es2021 --loader:.html=copy --loader:.svg=copy
            --outdir=bundle --log-level=warning
    COMMAND ${CMAKE_COMMAND} -DINPUT_DIR=bundle -DOUTPUT=${web_files}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${web_sources} embed.cmake
    VERBATIM)
else()
  set(web_files files_disabled.cc)
endif()
ginnel_module(web_files SOURCES ${web_files})

ginnel_module(web_ui COLD
  SOURCES access_policy.cc feed.cc liveness_probe.cc metrics.cc tap.cc web_server.cc
  DEPS ginnel_local_api_server ginnel_web_files
  TESTS access_policy_test.cc feed_test.cc liveness_probe_test.cc metrics_test.cc)
