ginnel_script_test(lint_rules LABEL lint COMMAND lint/breaches.py ${PROJECT_SOURCE_DIR}/tools/lint)
add_subdirectory(packaging)

if(GINNEL_BUILD_DAEMON AND NOT CMAKE_CROSSCOMPILING)
  set(ginnel $<TARGET_FILE:ginnel>)
  set(lab root tun ip nft conntrack ping sysctl)  # requirements of the network namespace lab
  foreach(directory hostile interop netns page scenario)
    add_subdirectory(${directory})
  endforeach()
endif()
