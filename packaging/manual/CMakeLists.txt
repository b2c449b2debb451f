# Manual pages and shell completions, generated from the tables behind `ginnel help`.
add_executable(ginnel-manual manual.cc)
target_link_libraries(ginnel-manual PRIVATE ginnel_cli)
target_compile_options(ginnel-manual PRIVATE ${ginnel_unoptimized})
target_compile_definitions(ginnel-manual PRIVATE GINNEL_VERSION="${PROJECT_VERSION}")

add_custom_command(OUTPUT share/man/man1/ginnel.1
  COMMAND rm -rf share
  COMMAND mkdir -p share/man/man1 share/man/man5 share/bash-completion/completions
          share/zsh/site-functions share/fish/vendor_completions.d
  COMMAND ginnel completion bash > share/bash-completion/completions/ginnel
  COMMAND ginnel completion zsh > share/zsh/site-functions/_ginnel
  # zsh loads this file on the first Tab press, so it must also run the completion.
  COMMAND echo _ginnel >> share/zsh/site-functions/_ginnel
  COMMAND ginnel completion fish > share/fish/vendor_completions.d/ginnel.fish
  COMMAND ginnel-manual man share/man
  DEPENDS ginnel ginnel-manual)
add_custom_target(ginnel_manual ALL DEPENDS share/man/man1/ginnel.1)
install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/share/ DESTINATION ${CMAKE_INSTALL_DATADIR}
  COMPONENT program)
