# Builds for arm64 on another processor, with aarch64-linux-gnu-gcc and the libraries that
# tools/sysroot unpacks. Tests run under qemu-user, and HELENUS_EMULATED tells them so.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
get_filename_component(root ${CMAKE_CURRENT_LIST_DIR}/../../build/sysroot-arm64 ABSOLUTE)
set(CMAKE_SYSROOT ${root})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
# This processor has ARMv8.0 only. The default one has SVE, whose memcpy() is slow to emulate.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -cpu cortex-a72 -L ${root} -E HELENUS_EMULATED=1)
