# Tests against third-party implementations.
add_executable(wireguard_go_peer wireguard_go_peer.cc)
target_link_libraries(wireguard_go_peer PRIVATE ginnel::wireguard)
ginnel_script_test(wireguard_go REQUIRES root tun ip ping wg wireguard-go
  COMMAND wireguard_go.sh $<TARGET_FILE:wireguard_go_peer>)
if(GINNEL_WITH_ETCD)
  ginnel_pytest(etcd test_etcd.py TIMEOUT 420 PROPERTIES COST 5000)
endif()
ginnel_pytest(stun_client test_stun_client.py)
if(TARGET ginnel_python AND NOT GINNEL_SANITIZE)  # needs the module in the system's Python
  ginnel_pytest(memberlist_scenarios test_memberlist.py TIMEOUT 420 PROPERTIES COST 5000)
endif()

# These spend minutes waiting. A high COST starts them first, so that other tests run meanwhile.
ginnel_pytest(wireguard_clients test_wireguard_clients.py TIMEOUT 520 PROPERTIES COST 10000)
foreach(case plain keys rejoin profiles)
  ginnel_pytest(serf_${case} test_serf.py::test_${case} TIMEOUT 420 PROPERTIES COST 5000)
endforeach()
ginnel_pytest(serf_churn test_serf.py::test_churn TIMEOUT 600 PROPERTIES COST 9000)
