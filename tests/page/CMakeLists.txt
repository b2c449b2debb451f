# The page, the metrics and `top`. browser.py and prometheus.py need large packages, so they are
# `./dev soak page` and `./dev soak prometheus`.
if(GINNEL_WITH_WEB_UI)
  ginnel_script_test(page_served REQUIRES root ip COMMAND served.py --ginnel ${ginnel})
endif()

add_executable(page_crowd crowd.cc ${PROJECT_SOURCE_DIR}/sim/crypto_memo.cc)
target_link_libraries(page_crowd PRIVATE ginnel_sim_nodes ginnel_daemon)
ginnel_disable_optimization(page_crowd)
foreach(function crypto_scalarmult_curve25519 crypto_scalarmult_curve25519_base
                 crypto_sign_ed25519_verify_detached)
  target_link_options(page_crowd PRIVATE -Wl,--wrap=${function})
endforeach()
