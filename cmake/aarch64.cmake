# Compiles for Linux on aarch64 with clang, since Debian's cross g++ is too old, and runs the tests
# under qemu. The libraries are those that aarch64_libraries.sh has unpacked; `make check-aarch64`
# does both.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)

get_filename_component(CMAKE_SYSROOT ${CMAKE_CURRENT_LIST_DIR}/../build/aarch64-root ABSOLUTE)
file(GLOB gcc_libraries ${CMAKE_SYSROOT}/gcc/lib/gcc/aarch64-conda-linux-gnu/*)
set(CMAKE_CXX_FLAGS_INIT --gcc-install-dir=${gcc_libraries})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)

# A processor with the instructions of Apple's and Amazon's, but without pointer authentication,
# which is slow to emulate.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -cpu neoverse-n1 -L ${CMAKE_SYSROOT}
    -E LD_LIBRARY_PATH=${gcc_libraries})
