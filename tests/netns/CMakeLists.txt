# Integration tests in network namespaces, with real NATs and TUN devices.
add_library(skewed_clock MODULE skewed_clock.c)

# netns_test(NAME SCRIPT [ARG...] [options of ginnel_script_test])
function(netns_test name script)
  ginnel_script_test(${name} REQUIRES ${lab} COMMAND ${script} --ginnel ${ginnel} ${ARGN})
endfunction()

# Verifies the lab itself: each NAT must behave as its name implies.
ginnel_script_test(netns_classifier REQUIRES ${lab} COMMAND classifier_test.py)

set(needs_access-rules curl)
set(needs_moving wg wireguard-go)
set(needs_no-root curl ssh dropbear)
set(needs_no-udp ssh dropbear tinyproxy)
set(needs_phone wg wireguard-go)
set(needs_serf serf)
set(needs_ssh-and-a-database ssh dropbear redis-cli)
set(needs_watching curl)
file(GLOB guides CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/guides/*.md)
foreach(guide IN LISTS guides)
  cmake_path(GET guide STEM name)
  if(GINNEL_WITH_WEB_UI OR NOT name STREQUAL "watching")
    netns_test(guide_${name} guides.py ${guide} REQUIRES ${needs_${name}})
  endif()
endforeach()

foreach(name far_hub full_disk host_changes moving_hubs overlays voters)
  netns_test(netns_${name} ${name}.py)
endforeach()
netns_test(netns_access access.py REQUIRES wg wireguard-go)
netns_test(netns_bench bench.py --link $<TARGET_FILE:ginnel-link>)
netns_test(netns_doctor doctor.py --skew $<TARGET_FILE:skewed_clock>)
netns_test(netns_lock_holders lock_holders.py --seconds 25)
netns_test(netns_lossy_link lossy_link.py --link $<TARGET_FILE:ginnel-link>)
netns_test(netns_masters masters.py --seconds 25)
netns_test(netns_names names_test.py)
# `./dev soak no-udp` runs the remaining cases.
netns_test(netns_no_udp no_udp.py
  --only three_sites,wrong_password,udp_comes_and_goes,between_peers,throttled,by_secret,siege
  REQUIRES iperf3 tinyproxy)
netns_test(netns_port_mapping port_mapping.py REQUIRES miniupnpd)
netns_test(netns_routes routes.py REQUIRES wg wireguard-go)

# These are sensitive to load, so they run one at a time.
set(quiet PROPERTIES RESOURCE_LOCK quiet)
netns_test(netns_nat_pairs nat_pairs.py --runs 3 --hold 60
  --kinds open,firewall,fullcone,restricted,portrestricted,linuxclash,samelan,cgnat
  ${quiet} COST 9000)
netns_test(netns_nat_class host.py --only nat_class ${quiet})
netns_test(netns_host host.py --only roam,hub_by_name ${quiet})
netns_test(netns_tcp_unbroken tcp_unbroken.py ${quiet})

set(demo $<TARGET_FILE:ginnel-demo>)
set(isolated unshare --net sh -c [[ip link set lo up && exec "$@"]] sh)
ginnel_script_test(demo_loopback REQUIRES root ip COMMAND ${isolated} ${demo} --loopback ${quiet})
ginnel_script_test(demo_hubs REQUIRES root ip COMMAND ${isolated} ${demo} hubs ${quiet})
ginnel_script_test(demo_nat REQUIRES ${lab} COMMAND ${demo} ${quiet}
  FAIL_REGULAR_EXPRESSION "On loopback")
ginnel_script_test(demo_bad_link REQUIRES ${lab} COMMAND ${demo} bad-link ${quiet})
