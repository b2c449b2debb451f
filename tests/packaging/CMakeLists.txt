# Tests of the build system and its output.
ginnel_script_test(dev_script COMMAND dev_script.py)

if(GINNEL_BUILD_DAEMON AND BUILD_SHARED_LIBS AND NOT GINNEL_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  if(GINNEL_HARDEN)
    ginnel_script_test(hardening REQUIRES objdump
      COMMAND hardening.py $<TARGET_FILE:ginnel> $<TARGET_FILE:libginnel>)
  endif()
  if(GINNEL_INSTALL AND GINNEL_WITH_SYSTEMD)
    ginnel_script_test(install TIMEOUT 900 REQUIRES ninja
      COMMAND install.py --build ${PROJECT_BINARY_DIR} --source ${PROJECT_SOURCE_DIR})
    ginnel_script_test(systemd_units REQUIRES systemd-analyze
      COMMAND ${PROJECT_SOURCE_DIR}/packaging/systemd/units_test.py --ginnel $<TARGET_FILE:ginnel>
        --units ${PROJECT_BINARY_DIR}/packaging/systemd
        --installed ${CMAKE_INSTALL_FULL_BINDIR}/ginnel)
  endif()
endif()
