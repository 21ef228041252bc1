# Stops the build with one message that names every missing package of packages.txt, and the command
# that installs them. It looks only for files, so it also works without a compiler.

string(CONCAT PABAL_CONDA_ADVICE
    "To get all that pabal needs from conda-forge, without root, run this in a fresh clone:\n"
    "  micromamba create --file environment.yml\n"
    "  micromamba run --name pabal pip install -v .")

# pabal_require_packages(COMPILER [PREFIX...])
function(pabal_require_packages compiler)
    list(APPEND CMAKE_PREFIX_PATH ${ARGN})
    set(managers apt-get dnf pacman brew)  # In the order of the table's columns.
    set(commands "sudo apt-get install" "sudo dnf install" "sudo pacman -S" "brew install")
    find_program(manager NAMES ${managers} NO_CACHE)
    cmake_path(GET manager FILENAME manager)
    list(FIND managers ${manager} column)
    if(column EQUAL -1)
        set(command "the development packages of")
        list(FIND managers pacman column)  # Its packages have the names of their projects.
    else()
        list(GET commands ${column} command)
    endif()

    execute_process(OUTPUT_VARIABLE python_headers COMMAND ${Python3_EXECUTABLE} -c
        "import sysconfig; print(sysconfig.get_path('include'), end='')")
    file(STRINGS ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/packages.txt rows REGEX "^[a-z]")
    foreach(row ${rows})
        separate_arguments(row UNIX_COMMAND ${row})
        list(POP_FRONT row part file)
        string(TOUPPER PABAL_${part} option)
        unset(found)
        if(file STREQUAL "c++")
            set(found ${compiler})
        else()
            find_path(found ${file} HINTS ${python_headers} PATHS ENV CPATH NO_CACHE)
        endif()
        if(NOT found AND (part STREQUAL "core" OR ${option}))
            list(GET row ${column} package)
            string(APPEND files " ${file}")
            string(APPEND packages " ${package}")
        endif()
    endforeach()
    if(NOT files)
        return()
    endif()

    message(FATAL_ERROR
        "pabal cannot be compiled, because these are missing:${files}\n"
        "Install them, and try again:\n"
        "  ${command}${packages}\n"
        "If they are outside the system's folders, set CMAKE_PREFIX_PATH. ${PABAL_CONDA_ADVICE}")
endfunction()

# pabal_require_version(NAME VERSION OLDEST): the compiler would fail only after minutes.
function(pabal_require_version name version oldest)
    if(version VERSION_LESS oldest)
        message(FATAL_ERROR
            "pabal needs ${name} ${oldest} or newer, but this system has ${version}. "
            "${PABAL_CONDA_ADVICE}")
    endif()
endfunction()

# A hint such as RocksDB_ROOT or OPENSSL_ROOT_DIR has several spellings. This joins them, options
# before the environment, in the one LIBRARY_ROOT that find_package and pabal_find read.
function(pabal_collect_hints library)
    string(TOLOWER ${library} lower)
    string(TOUPPER ${library} upper)
    foreach(name ${library} ${lower} ${upper})
        foreach(hint ${name}_ROOT ${name}_ROOT_DIR)
            cmake_path(CONVERT "$ENV{${hint}}" TO_CMAKE_PATH_LIST prefixes)
            list(APPEND from_options ${${hint}})
            list(APPEND from_environment ${prefixes})
        endforeach()
    endforeach()
    set(${library}_ROOT ${from_options} ${from_environment} PARENT_SCOPE)
endfunction()

if(CMAKE_CXX_COMPILER)
    set(compiler ${CMAKE_CXX_COMPILER})
elseif(DEFINED ENV{CXX})
    get_filename_component(compiler $ENV{CXX} PROGRAM PROGRAM_ARGS arguments)
else()
    find_program(compiler NAMES c++ g++ clang++ NO_CACHE)
endif()

# The compiler of a conda environment has its own C library, which the system's libraries do not fit.
get_filename_component(environment ${compiler}/../.. ABSOLUTE)
if(EXISTS ${environment}/conda-meta)
    list(APPEND CMAKE_PREFIX_PATH ${environment})
endif()

foreach(library benchmark CLI11 fmt GTest lz4 nlohmann_json OpenSSL re2 RocksDB Snappy
        tomlplusplus utf8proc xxHash ZLIB zstd)
    pabal_collect_hints(${library})
    list(APPEND all_hints ${${library}_ROOT})
endforeach()

pabal_require_packages("${compiler}" ${all_hints})
