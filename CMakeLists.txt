# The build of Helenus.
#
# One folder is one static library, and a library links only the libraries whose headers its folder
# may include: the linker holds the layers that tests/structure/ checks in the sources.
cmake_minimum_required(VERSION 4.4)
project(helenus VERSION 0.3.0 LANGUAGES C)

set(gcc_minimum 16)
if(CMAKE_CROSSCOMPILING) # the newest cross compiler that tools/compilers has been run with
    set(gcc_minimum 15)
endif()
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_C_COMPILER_VERSION VERSION_LESS gcc_minimum)
    message(FATAL_ERROR "${CMAKE_C_COMPILER} is GCC ${CMAKE_C_COMPILER_VERSION}, but ${gcc_minimum} \
or later is needed: see \"Requirements\" in tools/manual/install.md")
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/tools/cmake)
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

option(HELENUS_FUZZ "Build the fuzz targets with libFuzzer (clang only)" OFF)
option(HELENUS_TESTS "Define the tests, if tools/setup has installed what they need" ON)
set(HELENUS_SANITIZE "" CACHE STRING "Sanitizers to build with, as -fsanitize= takes them")
set(HELENUS_DEBUG_INFO 1 CACHE STRING
    "1: functions and lines, for stacks and profiles; 2: variables too, for a fifth more time")

include(GNUInstallDirs)

if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
# Assertions that guard data (ensure) do not depend on NDEBUG, which is never set.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g${HELENUS_DEBUG_INFO}")
set(CMAKE_C_FLAGS_DEBUG "-O1 -g${HELENUS_DEBUG_INFO}")
# 60 % of the compiler's time; what is measured and installed is RelWithDebInfo.
set(CMAKE_C_FLAGS_CHECK "-O1 -g${HELENUS_DEBUG_INFO}")

# A profile names its source files. ccache would make their paths relative when it is made, but not
# when it is used.
find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_C_COMPILER_LAUNCHER AND NOT HELENUS_PROFILE)
    # DEPEND: a file that is not cached yet is preprocessed once, not twice.
    # BASEDIR, NOHASHDIR: clones in different folders share the cache.
    set(CMAKE_C_COMPILER_LAUNCHER
        env CCACHE_DEPEND=1 CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 ${CCACHE})
endif()

include(HelenusLibraries)
set(HELENUS_PYTHON ${CMAKE_SOURCE_DIR}/.venv/bin/python)
if(HELENUS_TESTS AND NOT (TARGET cmocka AND EXISTS ${HELENUS_PYTHON}))
    message(STATUS "No tests: cmocka or .venv is missing (tools/setup installs them)")
    set(HELENUS_TESTS OFF)
endif()

include(HelenusFlags)
include(HelenusTargets)

# --- The layers -------------------------------------------------------------------------------
# A program loads snappy, curl and nodetool's ssl only when it needs them, and the linker drops them.
# They are named here for their headers, and for the run path if they are under another prefix.
#               target     folder            the layers it may use          of the system
helenus_library(base       cql/base                                         LIBRARIES nettle)
helenus_library(types      cql/types         LAYERS base                    LIBRARIES gmp utf8proc m)
helenus_library(func       cql/func          LAYERS types                   LIBRARIES pcre2-8 m)
helenus_library(item       cql/item          LAYERS types)
helenus_library(schema     cql/schema        LAYERS item)
helenus_library(access     cql/access        LAYERS schema)
helenus_library(data       cql/data          LAYERS schema                  LIBRARIES xxhash)
helenus_library(lang       cql/lang          LAYERS base)
helenus_library(wire       cql/wire          LAYERS types                   LIBRARIES lz4 snappy crypto)
helenus_library(tls        cql/tls           LAYERS base                    LIBRARIES crypto)
helenus_library(plan       cql/plan          LAYERS lang func data access   LIBRARIES pcre2-8 m)
helenus_library(sstable    cql/sstable       LAYERS data lang wire          LIBRARIES lz4 z zstd xxhash)
helenus_library(storage    storage           LAYERS data                    LIBRARIES lmdb xxhash lz4 zstd m)
helenus_library(repair     repair            LAYERS storage)
helenus_library(cluster    server/cluster    LAYERS data access)
helenus_library(message    server/message    LAYERS cluster)
helenus_library(coord      server/coord      LAYERS message repair sstable)
helenus_library(internode  server/internode  LAYERS coord                   LIBRARIES lz4)
helenus_library(execute    server/execute    LAYERS plan wire coord         LIBRARIES crypt)
helenus_library(session    server/session    LAYERS execute)
helenus_library(http       server/http       LAYERS base                    LIBRARIES llhttp)
helenus_library(dynamodb   server/dynamodb   LAYERS execute http           LIBRARIES z)
helenus_library(shard      server/shard      LAYERS session dynamodb        LIBRARIES jansson)
helenus_library(control    server/control    LAYERS shard)
helenus_library(parts      server/parts      LAYERS shard
    ALSO server/backup/rows)
helenus_library(views      server/views      LAYERS shard)
helenus_library(node       server/node       LAYERS control parts views internode)
helenus_library(paxos      server/paxos      LAYERS node)
helenus_library(repairer   server/repairer   LAYERS paxos)
helenus_library(admin      server/admin      LAYERS node http
    ALSO server/backup/commands server/backup/documents)
helenus_library(os         server/os         LAYERS base)
helenus_library(objects    server/objects    LAYERS types os http           LIBRARIES crypto curl expat jansson pthread)
helenus_library(config     server/config     LAYERS repairer os             LIBRARIES yaml)
helenus_library(run        server/run        LAYERS admin config tls objects LIBRARIES ev ssl crypto pthread
    ALSO server/backup/files)
helenus_library(options    client/options    LAYERS base)
helenus_library(connection client/connection LAYERS wire)
helenus_library(client_io  client/io         LAYERS connection              LIBRARIES ev ssl crypto)
helenus_library(format     client/format     LAYERS data wire               LIBRARIES m utf8proc)
helenus_library(edit       client/edit       LAYERS types lang              LIBRARIES utf8proc)
helenus_library(copy       client/copy       LAYERS format                  LIBRARIES m)
helenus_library(shell      client/shell      LAYERS client_io edit copy options LIBRARIES ev)

helenus_program(helenusd server/run/main.c run)
helenus_program(cqlsh    client/shell/main.c shell)
helenus_library(stress   tools/stress    LAYERS client_io data options     LIBRARIES ev m)
helenus_program(helenus-stress tools/stress/main.c stress)
helenus_program(helenus-echo tools/echo/main.c wire ev)
helenus_library(migrate  tools/migrate   LAYERS shell client_io sstable objects LIBRARIES ev jansson pthread xxhash z)
helenus_program(helenus-migrate tools/migrate/main.c migrate)
helenus_program(helenus-watching tools/watching/main.c helenus_flags jansson)
helenus_library(launcher tools/cluster   LAYERS client_io tls options      LIBRARIES ev jansson)
helenus_program(helenus-cluster tools/cluster/main.c launcher)
helenus_library(nodetool_lib tools/nodetool LAYERS options                 LIBRARIES jansson llhttp ssl m)
helenus_program(nodetool tools/nodetool/main.c nodetool_lib)
helenus_library(pod      tools/pod       LAYERS nodetool_lib os            LIBRARIES jansson)
helenus_program(helenus-pod tools/pod/main.c pod)

# At each start the loader looks for thousands of symbols, most of them OpenSSL's, in one library
# after the other. Where those two come first it has 40 % less to do.
foreach(program helenusd cqlsh)
    if(TARGET ${program} AND NOT HELENUS_SANITIZE)
        target_link_options(${program} PRIVATE
            "LINKER:--push-state,--no-as-needed,${crypto_LIBRARY},-lc,--pop-state")
    endif()
endforeach()

# --- Tests and installation -------------------------------------------------------------------
if(HELENUS_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
include(HelenusInstall)
