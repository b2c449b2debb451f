# The daemon's units share one list of sandboxing directives.
file(READ hardening.conf GINNEL_UNIT_HARDENING)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS hardening.conf)
# Debian 12's ISA-L for arm64 has text relocations, so the loader must write to its code.
execute_process(COMMAND ${CMAKE_OBJDUMP} -p ${GINNEL_ISAL_LINK_LIBRARIES}
  OUTPUT_VARIABLE isal_headers ERROR_QUIET)
if(isal_headers MATCHES "TEXTREL")
  string(REPLACE "MemoryDenyWriteExecute=yes" "MemoryDenyWriteExecute=no"
    GINNEL_UNIT_HARDENING "${GINNEL_UNIT_HARDENING}")
endif()
foreach(unit ginnel.service ginnel@.service)
  configure_file(${unit}.in ${unit} @ONLY)
endforeach()

function(configure_kill_switch instance of_node config_dir state_dir dir_flag)
  configure_file(ginnel-kill-switch.service.in ginnel-kill-switch${instance}.service @ONLY)
endfunction()
set(node_dir /var/lib/ginnel-nodes/%i)
configure_kill_switch("" "" /etc/ginnel /var/lib/ginnel "")
configure_kill_switch(@ " for node %i" ${node_dir} ${node_dir} "--dir ${node_dir} ")

foreach(unit ginnel.service ginnel@.service ginnel-kill-switch.service ginnel-kill-switch@.service)
  # The path of the program is known only at install time, because of `cmake --install --prefix`.
  string(CONFIGURE [[
    get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
    get_filename_component(ginnel_path "@CMAKE_INSTALL_BINDIR@/ginnel" ABSOLUTE BASE_DIR "${prefix}")
    file(READ "@CMAKE_CURRENT_BINARY_DIR@/@unit@" text)
    string(REPLACE "@CMAKE_INSTALL_FULL_BINDIR@/ginnel" "${ginnel_path}" text "${text}")
    file(INSTALL "@CMAKE_CURRENT_BINARY_DIR@/@unit@" DESTINATION "${prefix}/lib/systemd/system")
    file(WRITE "$ENV{DESTDIR}${prefix}/lib/systemd/system/@unit@" "${text}")
  ]] code @ONLY)
  install(CODE "${code}" COMPONENT program)
endforeach()
install(FILES ginnel-hosts.socket ginnel-hosts@.service
        DESTINATION lib/systemd/system COMPONENT program)
install(FILES ginnel.sysusers DESTINATION lib/sysusers.d RENAME ginnel.conf COMPONENT program)
install(FILES 60-ginnel.rules DESTINATION ${CMAKE_INSTALL_DATADIR}/polkit-1/rules.d COMPONENT program)
