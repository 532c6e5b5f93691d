add_library(raftctl_lib STATIC accept_loss.cpp attributes.cpp backup.cpp backup_source.cpp changes.cpp cluster.cpp
                               commands.cpp debug.cpp download.cpp explain.cpp give_way.cpp groups.cpp host_problems.cpp
                               hosts.cpp options.cpp output.cpp placement.cpp progress.cpp recover.cpp set_aside.cpp
                               survey.cpp verify.cpp wait.cpp)
target_include_directories(raftctl_lib PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/libraft/src)
target_include_directories(raftctl_lib PRIVATE ${PROJECT_SOURCE_DIR}/libraft/http/src)
target_link_libraries(raftctl_lib PUBLIC libraft::http fmt::fmt PRIVATE httplib::httplib)
libraft_warnings(raftctl_lib)

libraft_tool(raftctl main.cpp LIBRARIES raftctl_lib)

if(LIBRAFT_INSTALL)
  set(LIBRAFT_ZSH_COMPLETIONS_DIR ${CMAKE_INSTALL_DATADIR}/zsh/site-functions CACHE STRING
    "The folder for completions of zsh. Packages for Debian use share/zsh/vendor-completions")
  install(FILES raftctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT tools)
  install(FILES completions/raftctl.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
    RENAME raftctl COMPONENT tools)
  install(FILES completions/_raftctl DESTINATION ${LIBRAFT_ZSH_COMPLETIONS_DIR} COMPONENT tools)
  install(FILES completions/raftctl.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d COMPONENT tools)
endif()
