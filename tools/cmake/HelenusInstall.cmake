# What is installed, by `cmake --install` and as the Debian package that cpack makes: the programs, their pages of the manual,
# the completion for bash, the systemd unit, and the example configuration.
#
# The package adds what only a package may do: /etc/helenus/helenus.yaml as a conffile, and a user and a service that come
# and go with it (tools/install/debian). `cmake --install` never touches /etc, which is the administrator's.
include_guard()
if(NOT TARGET helenusd)
    return()
endif()

set(INSTALLED helenusd cqlsh nodetool helenus-cluster helenus-migrate helenus-stress)
set(about_helenusd "a node of Helenus, a database that speaks Cassandra's protocol")
set(about_cqlsh "shell for the query language of Helenus and Apache Cassandra")
set(about_nodetool "asks and manages a node of Helenus")
set(about_helenus-cluster "clusters of Helenus on this machine")
set(about_helenus-migrate "copies schema and rows between servers that speak Cassandra's protocol")
set(about_helenus-stress "load generator for servers that speak Cassandra's protocol")

# --- Pages of the manual, from what the programs say of themselves ------------------------------
set(pages "")
foreach(program ${INSTALLED})
    set(help --help)
    set(section 1)
    if(program STREQUAL nodetool)
        set(help help)
    elseif(program STREQUAL helenusd)
        set(section 8)
    endif()
    set(page ${CMAKE_BINARY_DIR}/man/${program}.${section})
    add_custom_command(OUTPUT ${page}
        COMMAND sh ${CMAKE_SOURCE_DIR}/tools/install/man.sh ${page} ${PROJECT_VERSION} "${about_${program}}"
                ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${program}> ${help}
        DEPENDS ${program} ${CMAKE_SOURCE_DIR}/tools/install/man.sh ${CMAKE_SOURCE_DIR}/tools/install/man.awk VERBATIM)
    list(APPEND pages ${page})
    install(FILES ${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()

# --- Dashboard and alerts, from the server's lists ------------------------------------------------
set(watching "")
foreach(pair dashboard:grafana-dashboard.json alerts:prometheus-alerts.yml)
    string(REPLACE ":" ";" pair ${pair})
    list(GET pair 0 what)
    list(GET pair 1 file)
    add_custom_command(OUTPUT ${CMAKE_BINARY_DIR}/watching/${file}
        COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/watching
        COMMAND helenus-watching ${what} ${CMAKE_BINARY_DIR}/watching/${file}
        DEPENDS helenus-watching VERBATIM)
    list(APPEND watching ${CMAKE_BINARY_DIR}/watching/${file})
endforeach()
install(FILES ${watching} DESTINATION ${CMAKE_INSTALL_DATADIR}/helenus)
add_custom_target(watching_files DEPENDS ${watching})

# All that is installed or in the image: cmake --build build/release --target programs
add_custom_target(programs ALL DEPENDS ${pages})
add_dependencies(programs watching_files helenus-pod helenus-echo)

install(TARGETS ${INSTALLED} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES LICENSE tools/install/debian/copyright server/config/helenus.yaml DESTINATION ${CMAKE_INSTALL_DOCDIR})
# The manual's index is the README of an installation. Its pages link only to each other (tests/structure/manual.py).
install(DIRECTORY tools/manual/ DESTINATION ${CMAKE_INSTALL_DOCDIR} FILES_MATCHING PATTERN "*.md" PATTERN __pycache__ EXCLUDE)

# bash looks for a file that is called as the command.
foreach(program ${INSTALLED})
    install(FILES tools/install/completion.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME ${program})
endforeach()

# --- The systemd unit: of an installation by hand, and of the package -----------------------------
# The unit names absolute paths, and only the installation knows its prefix.
install(CODE "
    set(bin_dir \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}\")
    set(documentation \"file://\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DOCDIR}/README.md\")
    set(options \"--directory \\\${STATE_DIRECTORY}\")
    set(dynamic_user yes)
    configure_file(\"${CMAKE_SOURCE_DIR}/tools/install/helenus.service.in\" \"${CMAKE_BINARY_DIR}/helenus.service\" @ONLY)"
    COMPONENT by_hand)
install(FILES ${CMAKE_BINARY_DIR}/helenus.service DESTINATION lib/systemd/system COMPONENT by_hand)

set(debian ${CMAKE_BINARY_DIR}/debian)
set(bin_dir /usr/bin)
set(documentation "man:helenusd(8)")
set(options "--config /etc/helenus/helenus.yaml")
set(dynamic_user no)
configure_file(tools/install/helenus.service.in ${debian}/helenus.service @ONLY)
install(FILES ${debian}/helenus.service DESTINATION /lib/systemd/system COMPONENT debian EXCLUDE_FROM_ALL)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS server/config/helenus.yaml)
file(READ server/config/helenus.yaml yaml)
string(REPLACE "# directory: /var/lib/helenus\n"
    "# The service can write only to this directory. To use another one, also run\n# `systemctl edit helenus` and add it to ReadWritePaths=.\ndirectory: /var/lib/helenus\n"
    package_yaml "${yaml}")
if(package_yaml STREQUAL yaml)
    message(FATAL_ERROR "server/config/helenus.yaml lacks the line '# directory: /var/lib/helenus' that the package sets")
endif()
file(CONFIGURE OUTPUT ${debian}/helenus.yaml CONTENT "${package_yaml}" @ONLY)
install(FILES ${debian}/helenus.yaml DESTINATION /etc/helenus COMPONENT debian EXCLUDE_FROM_ALL)

# --- The package ----------------------------------------------------------------------------------
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME helenus)
set(CPACK_PACKAGE_VERSION ${HELENUS_BUILD})
set(CPACK_PACKAGE_CONTACT "Helenus <helenus@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "wide-column database that speaks Cassandra's protocol")
set(CPACK_PACKAGE_DESCRIPTION
    "Helenus speaks Apache Cassandra's protocol and query language, version 5.0.\nThe package holds the server, cqlsh, nodetool, a launcher of clusters on one\nmachine, a program that copies from other clusters, and a load generator.")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_CMAKE_PROJECTS
    "${CMAKE_BINARY_DIR};helenus;Unspecified;/" "${CMAKE_BINARY_DIR};helenus;debian;/")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
if(CMAKE_CROSSCOMPILING)
    # dpkg-shlibdeps looks at the libraries and the package database of tools/sysroot.
    get_filename_component(sysroot ${CMAKE_SYSROOT} REALPATH)
    set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)
    set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS
        ${sysroot}/lib/aarch64-linux-gnu ${sysroot}/usr/lib/aarch64-linux-gnu)
    set(CPACK_PROJECT_CONFIG_FILE ${debian}/environment.cmake)
    file(WRITE ${CPACK_PROJECT_CONFIG_FILE}
        "set(ENV{DEB_HOST_ARCH} arm64)\nset(ENV{DPKG_ADMINDIR} \"${sysroot}/var/lib/dpkg\")\n")
endif()
# libsnappy is loaded when a client asks for it (cql/wire/snappy.h), and libcurl for a backup in S3,
# so no program names them.
set(CPACK_DEBIAN_PACKAGE_DEPENDS
    "adduser, ca-certificates, debconf (>= 0.5) | debconf-2.0, libcurl4 (>= 7.88), libsnappy1v5, tzdata")
# OpenSSL's legacy provider reads the keystores of older Javas. Since Debian 13 it is a package of its own.
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "openssl-provider-legacy | libssl3 (<< 3.3)")
# They have a cqlsh and a nodetool of their own.
set(CPACK_DEBIAN_PACKAGE_CONFLICTS "cassandra, cassandra-tools")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
foreach(file postinst prerm postrm templates conffiles)
    list(APPEND CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_SOURCE_DIR}/tools/install/debian/${file})
endforeach()
include(CPack)
