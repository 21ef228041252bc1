# The targets of the libraries that the core uses. CMAKE_PREFIX_PATH finds them under any prefix.

# pabal_find(Name HEADER [LIBRARY]): defines name::name for a library that some systems ship without
# CMake's package files. Without LIBRARY, it is compiled in from its headers.
function(pabal_find package header)
    string(TOLOWER ${package} name)
    list(PREPEND CMAKE_PREFIX_PATH ${${package}_ROOT})
    add_library(${name}::${name} INTERFACE IMPORTED)
    find_path(PABAL_${name}_INCLUDE ${header} REQUIRED)
    target_include_directories(${name}::${name} INTERFACE ${PABAL_${name}_INCLUDE})
    if(ARGN)
        find_library(PABAL_${name}_LIBRARY ${ARGN} REQUIRED)
        target_link_libraries(${name}::${name} INTERFACE ${PABAL_${name}_LIBRARY})
    endif()
endfunction()

find_package(CLI11 REQUIRED)
find_package(fmt REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(Threads REQUIRED)
find_package(ZLIB REQUIRED)
pabal_find(Asio asio/io_context.hpp)
pabal_find(lz4 lz4frame.h lz4)
pabal_find(Snappy snappy.h snappy)
pabal_find(utf8proc utf8proc.h utf8proc)
pabal_find(xxHash xxhash.h)
pabal_find(zstd zstd.h zstd)
# Its package file would also ask for everything that the static library needs.
pabal_find(RocksDB rocksdb/db.h rocksdb)
file(STRINGS ${PABAL_rocksdb_INCLUDE}/rocksdb/version.h major REGEX "^#define ROCKSDB_MAJOR ")
string(REGEX MATCH "[0-9]+" major "${major}")
set(oldest 7)
if(major LESS oldest)  # The next build searches again, because a newer one may be there by then.
    unset(PABAL_rocksdb_INCLUDE CACHE)
    unset(PABAL_rocksdb_LIBRARY CACHE)
endif()
pabal_require_version(RocksDB "${major}" ${oldest})

find_package(re2 CONFIG QUIET)  # Since 2023, RE2 needs Abseil, which its package file adds.
if(NOT re2_FOUND)
    pabal_find(re2 re2/re2.h re2)
endif()

if(PABAL_SIMULATOR OR PABAL_TESTS)
    pabal_find(tomlplusplus toml++/toml.h)
endif()

# An installation loads libraries outside the system's folders from where they were found.
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)
