# One target per folder of cpp/. What a folder links is what it may include: the layering of
# cpp/README.md, checked here by the linker and in tests/unit/tidy_test.py by reading the includes.

add_library(pabal_flags INTERFACE)
target_compile_options(pabal_flags INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Werror=return-type
    -fno-strict-aliasing -fno-omit-frame-pointer)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # False alarms of g++ 12 in std::variant and coroutine frames.
    target_compile_options(pabal_flags INTERFACE -Wno-maybe-uninitialized -Wno-missing-field-initializers)
else()
    target_compile_options(pabal_flags INTERFACE -Wno-missing-field-initializers)
endif()
# A batch includes its files by absolute paths. Assertions name them relative to the tree, so that
# ccache can reuse what another checkout compiled.
target_compile_options(pabal_flags INTERFACE -fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # In a batch, g++ takes the content of a .cc file for a header's.
    target_compile_options(pabal_flags INTERFACE -Wno-subobject-linkage)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    # g++ would clear small structs with `rep stos`, which is slow to start, and call malloc
    # through a stub.
    target_compile_options(pabal_flags INTERFACE
        "$<$<CONFIG:Release>:-mmemset-strategy=libcall:-1:noalign;-fno-plt>")
endif()
if(PABAL_SHARED)
    # Calls inside libpabal.so are direct and can be inlined, because no other library replaces its
    # functions. Unused functions are removed.
    target_compile_options(pabal_flags INTERFACE
        -fno-semantic-interposition -ffunction-sections -fdata-sections)
    if(APPLE)
        target_link_options(pabal_flags INTERFACE -Wl,-dead_strip)
    else()
        target_link_options(pabal_flags INTERFACE -Wl,--gc-sections)
    endif()
endif()
if(PABAL_SANITIZE)
    target_compile_options(pabal_flags INTERFACE
        -fsanitize=address,undefined -fno-sanitize-recover=all)
    target_link_options(pabal_flags INTERFACE -fsanitize=address,undefined)
endif()
if(PABAL_THREAD_SANITIZE)
    target_compile_options(pabal_flags INTERFACE -fsanitize=thread)
    target_link_options(pabal_flags INTERFACE -fsanitize=thread)
endif()

# The folder of a program or library, as it is written in an rpath.
if(APPLE)
    set(PABAL_ORIGIN @loader_path)
else()
    set(PABAL_ORIGIN $ORIGIN)
endif()

# pabal_with_probes(OUT FILES): those of the files that have probes for the simulator (base/probe.h).
function(pabal_with_probes out)
    set(found "")
    foreach(path ${ARGN})
        file(STRINGS ${path} include REGEX "^#include \"base/probe.h\"" LIMIT_COUNT 1)
        if(include)
            list(APPEND found ${path})
        endif()
    endforeach()
    set(${out} ${found} PARENT_SCOPE)
endfunction()

# pabal_batches(TARGET FILES): groups the files for the unity build into batches of similar size, so
# that no core compiles a long batch while the others are idle. Files that pabal-sim compiles again
# with their probes are in batches of their own.
function(pabal_batches target)
    set(plain ${ARGN})
    set(probed "")
    if(NOT PABAL_PROBES)
        pabal_with_probes(probed ${ARGN})
        list(REMOVE_ITEM plain ${probed})
    endif()
    foreach(kind probed plain)
        set(total 0)
        foreach(path ${${kind}})
            file(SIZE ${path} bytes)
            math(EXPR total "${total} + ${bytes}")
        endforeach()
        math(EXPR batches "1 + ${total} / ${PABAL_BATCH_BYTES}")
        set(before 0)
        foreach(path ${${kind}})
            file(SIZE ${path} bytes)
            math(EXPR batch "${batches} * (${before} + ${bytes} / 2) / (${total} + 1)")
            math(EXPR before "${before} + ${bytes}")
            set_source_files_properties(${path} PROPERTIES UNITY_GROUP ${kind}_${batch})
        endforeach()
    endforeach()
    set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
endfunction()

# pabal_folder(NAME [LINKS other folders] [USES external targets] [SELDOM files]): the sources of
# cpp/NAME. SELDOM files run rarely; a release optimizes them lightly, in half the time.
function(pabal_folder name)
    cmake_parse_arguments(arg "" "" "LINKS;USES;SELDOM" ${ARGN})
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
    set(targets pabal_${name})
    set(scope PUBLIC)
    if(arg_SELDOM)
        file(GLOB seldom CONFIGURE_DEPENDS ${arg_SELDOM})
        list(REMOVE_ITEM sources ${seldom})
        add_library(pabal_${name}_seldom OBJECT ${seldom})
        target_compile_options(pabal_${name}_seldom PRIVATE $<$<CONFIG:Release>:-Og>)
        pabal_batches(pabal_${name}_seldom ${seldom})
        list(APPEND targets pabal_${name}_seldom)
    endif()
    if(sources)
        add_library(pabal_${name} STATIC ${sources})
        pabal_batches(pabal_${name} ${sources})
    else()
        add_library(pabal_${name} INTERFACE)
        set(scope INTERFACE)
    endif()
    foreach(target ${targets})
        target_include_directories(${target} ${scope}
            ${CMAKE_SOURCE_DIR}/cpp ${CMAKE_BINARY_DIR}/generated)
        target_link_libraries(${target} ${scope} pabal_flags ${arg_USES})
        foreach(link ${arg_LINKS})
            target_link_libraries(${target} ${scope} pabal_${link})
        endforeach()
    endforeach()
    if(arg_SELDOM)
        target_sources(pabal_${name} PRIVATE $<TARGET_OBJECTS:pabal_${name}_seldom>)
    endif()
endfunction()

# pabal_unit_tests(NAME [LINKS folders]): every *_test.cc of this folder in one program, unit_NAME.
function(pabal_unit_tests name)
    cmake_parse_arguments(arg "" "" "LINKS" ${ARGN})
    file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cc)
    if(NOT sources)
        return()
    endif()
    add_executable(unit_${name} ${sources})
    target_include_directories(unit_${name} PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(unit_${name} PRIVATE pabal_flags GTest::gmock_main)
    foreach(link ${arg_LINKS})
        target_link_libraries(unit_${name} PRIVATE pabal_${link})
    endforeach()
    add_test(NAME unit_${name} COMMAND unit_${name})
    set_tests_properties(unit_${name} PROPERTIES TIMEOUT 600)
endfunction()
