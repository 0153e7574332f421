# HELENUS_BUILD is the version with the commit, such as 0.2.0+git202701051403.1a2b3c4d. The time of
# the commit, in UTC, makes the packages of one version sort in order. Without Git it is the version
# alone. It is in a header of its own, so that a commit does not rebuild everything.
include_guard()

set(HELENUS_BUILD ${PROJECT_VERSION})
if(EXISTS ${CMAKE_SOURCE_DIR}/.git)
    execute_process(
        COMMAND ${CMAKE_COMMAND} -E env TZ=UTC git log -1 --abbrev=8 --no-show-signature
                --date=format-local:%Y%m%d%H%M --format=+git%cd.%h
        WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE commit
        OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    string(APPEND HELENUS_BUILD "${commit}")
    execute_process(COMMAND git rev-parse --path-format=absolute --git-path logs/HEAD
        WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE history
        OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    if(EXISTS "${history}")
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${history})
    endif()
endif()
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/helenus_build.h
    CONTENT "#define HELENUS_BUILD \"${HELENUS_BUILD}\"\n")
