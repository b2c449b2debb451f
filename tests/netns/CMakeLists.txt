# The lab needs root, `ip`, `nft` and `conntrack`. Its own tests come first: what they do not prove,
# the others must not be trusted with.
add_test(NAME netns_classifier COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/classifier_test.py)
set_tests_properties(netns_classifier PROPERTIES LABELS netns TIMEOUT 120)

if(TARGET ginnel)
  file(GLOB guides CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/guides/*.md)
  foreach(guide IN LISTS guides)
    cmake_path(GET guide STEM name)
    add_test(NAME guide_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/guides.py
             --ginnel $<TARGET_FILE:ginnel> ${guide})
    set_tests_properties(guide_${name} PROPERTIES LABELS netns TIMEOUT 300 SKIP_RETURN_CODE 77)
  endforeach()
  add_test(NAME netns_names COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/names_test.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_names PROPERTIES LABELS netns TIMEOUT 120)
  add_test(NAME netns_host_changes COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/host_changes.py
           --ginnel $<TARGET_FILE:ginnel>)
  add_test(NAME netns_full_disk COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/full_disk.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_full_disk netns_host_changes PROPERTIES LABELS netns TIMEOUT 120)
  add_test(NAME netns_overlays COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/overlays.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_overlays PROPERTIES LABELS netns TIMEOUT 240)
  add_test(NAME netns_access COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/access.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_access PROPERTIES LABELS netns TIMEOUT 300)
  add_test(NAME netns_masters COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/masters.py
           --ginnel $<TARGET_FILE:ginnel> --seconds 25)
  set_tests_properties(netns_masters PROPERTIES LABELS netns TIMEOUT 300)
  add_test(NAME netns_lock_holders COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lock_holders.py
           --ginnel $<TARGET_FILE:ginnel> --seconds 25)
  set_tests_properties(netns_lock_holders PROPERTIES LABELS netns TIMEOUT 300)
  add_test(NAME netns_far_hub COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/far_hub.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_far_hub PROPERTIES LABELS netns TIMEOUT 300)
  # `./dev soak no-udp` has all its cases.
  add_test(NAME netns_no_udp COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/no_udp.py
           --ginnel $<TARGET_FILE:ginnel>
           --only three_sites,wrong_password,udp_comes_and_goes,between_peers,throttled,by_secret,siege)
  set_tests_properties(netns_no_udp PROPERTIES LABELS netns TIMEOUT 400)
  add_test(NAME netns_lossy_link COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lossy_link.py
           --ginnel $<TARGET_FILE:ginnel> --link $<TARGET_FILE:ginnel-link>)
  set_tests_properties(netns_lossy_link PROPERTIES LABELS netns TIMEOUT 240)
  add_test(NAME netns_bench COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bench.py
           --ginnel $<TARGET_FILE:ginnel> --link $<TARGET_FILE:ginnel-link>)
  set_tests_properties(netns_bench PROPERTIES LABELS netns TIMEOUT 120)
  add_test(NAME netns_port_mapping COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/port_mapping.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_port_mapping PROPERTIES LABELS netns TIMEOUT 400)
  add_test(NAME netns_routes COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/routes.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_routes PROPERTIES LABELS netns TIMEOUT 300)
  add_test(NAME netns_voters COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/voters.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_voters PROPERTIES LABELS netns TIMEOUT 300)
  add_test(NAME netns_moving_hubs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/moving_hubs.py
           --ginnel $<TARGET_FILE:ginnel>)
  set_tests_properties(netns_moving_hubs PROPERTIES LABELS netns TIMEOUT 400)
  add_library(skewed_clock MODULE skewed_clock.c)
  add_test(NAME netns_doctor COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/doctor.py
           --ginnel $<TARGET_FILE:ginnel> --skew $<TARGET_FILE:skewed_clock>)
  set_tests_properties(netns_doctor PROPERTIES LABELS netns TIMEOUT 120)
  add_test(NAME netns_nat_pairs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/nat_pairs.py
           --ginnel $<TARGET_FILE:ginnel> --runs 3 --hold 60
           --kinds open,firewall,fullcone,restricted,portrestricted,linuxclash,samelan,cgnat)
  add_test(NAME netns_nat_class COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/host.py
           --ginnel $<TARGET_FILE:ginnel> --only nat_class)
  add_test(NAME netns_host COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/host.py
           --ginnel $<TARGET_FILE:ginnel> --only roam,hub_by_name)
  add_test(NAME netns_tcp_unbroken COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tcp_unbroken.py
           --ginnel $<TARGET_FILE:ginnel>)
  # They measure seconds under load, so one at a time, beside tests that mostly wait.
  set_tests_properties(netns_nat_pairs netns_nat_class netns_host netns_tcp_unbroken
                       PROPERTIES LABELS netns TIMEOUT 400 RESOURCE_LOCK quiet)
  set_tests_properties(netns_nat_pairs PROPERTIES COST 9000)
endif()
