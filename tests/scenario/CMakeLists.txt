# Integration tests of whole programs on loopback.
add_executable(checker checker.cc)
target_link_libraries(checker PRIVATE ginnel::ginnel)

foreach(name files forward goes_back joins newcomer register requests secret wg_export)
  ginnel_script_test(scenario_${name} COMMAND ${name}.py --ginnel ${ginnel})
endforeach()
foreach(name errors truth)
  ginnel_script_test(scenario_${name} COMMAND ${name}.py --ginnel ${ginnel} REQUIRES root ip)
endforeach()
foreach(name gossip gossip_hostile hubs_alike introducer locks master mesh metadata)
  ginnel_script_test(scenario_${name} COMMAND ${name}.py ${ginnel})
endforeach()
foreach(name gossip_alone gossip_tcp)
  ginnel_script_test(scenario_${name} COMMAND ${name}.py ${ginnel} REQUIRES root ip nft)
endforeach()
ginnel_script_test(scenario_hello
  COMMAND hello.py --ginnel ${ginnel} --hello $<TARGET_FILE:example_hello>)
ginnel_script_test(scenario_acked
  COMMAND acked.py --ginnel ${ginnel} --checker $<TARGET_FILE:checker> --count 300)
ginnel_script_test(example_memberlist COMMAND $<TARGET_FILE:example_memberlist>)

# Sanitized code cannot be combined with LD_PRELOAD or loaded into Python.
if(GINNEL_SANITIZE)
  return()
endif()
set(skew $<TARGET_FILE:skewed_clock>)
foreach(name causes network_key)
  ginnel_script_test(scenario_${name} COMMAND ${name}.py --ginnel ${ginnel} --skew ${skew})
endforeach()
ginnel_script_test(scenario_old_clock COMMAND old_clock.py ${ginnel} ${skew})

if(TARGET ginnel_python)
  foreach(name examples waiting)
    ginnel_script_test(scenario_${name}
      COMMAND ${name}.py --ginnel ${ginnel} --build ${PROJECT_BINARY_DIR})
  endforeach()
  ginnel_script_test(scenario_readme REQUIRES root tun ip TIMEOUT 600
    COMMAND readme.py --build ${PROJECT_BINARY_DIR} --source ${PROJECT_SOURCE_DIR})
endif()
