# The page, the metrics and `top`. browser.py and prometheus.py need large packages, so they are
# `./dev soak page` and `./dev soak prometheus`.
add_test(NAME page_served COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/served.py --ginnel $<TARGET_FILE:ginnel>)
set_tests_properties(page_served PROPERTIES LABELS netns TIMEOUT 300 SKIP_RETURN_CODE 77)

add_executable(page_crowd crowd.cc ${CMAKE_SOURCE_DIR}/sim/crypto_memo.cc)
target_link_libraries(page_crowd PRIVATE ginnel_sim_nodes ginnel_runtime ginnel_options)
target_compile_options(page_crowd PRIVATE $<$<CONFIG:Debug>:-O0>)
foreach(function crypto_scalarmult_curve25519 crypto_scalarmult_curve25519_base
                 crypto_sign_ed25519_verify_detached)
  target_link_options(page_crowd PRIVATE -Wl,--wrap=${function})
endforeach()
