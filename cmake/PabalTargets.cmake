# One target per folder of cpp/. What a folder links is what it may include: the layering of
# cpp/README.md, checked here by the linker and in tests/repo/tidy_test.py by reading the includes.

add_library(pabal_flags INTERFACE)
if(PABAL_WARNINGS)
    target_compile_options(pabal_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor)
    # Only the warnings about bugs are errors, such as a dropped Status or a missing case.
    if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
        set(bugs address delete-non-virtual-dtor format return-type switch unused-result
            dangling infinite-recursion return-stack-address uninitialized unused-value)
    else()
        set(bugs return-type switch unused-result)  # The gate checks the others only with clang.
    endif()
    list(TRANSFORM bugs PREPEND -Werror=)
    target_compile_options(pabal_flags INTERFACE ${bugs})
else()
    target_compile_options(pabal_flags INTERFACE -w)
endif()
target_compile_options(pabal_flags INTERFACE -fno-strict-aliasing -fno-omit-frame-pointer)
# On aarch64, a multiplication and an addition would be fused, and round differently than on x86-64.
target_compile_options(pabal_flags INTERFACE -ffp-contract=off)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # False alarms of g++ in std::variant and coroutine frames.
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
    if(PABAL_MEGABYTES_PER_CORE GREATER 3000)
        # Fewer garbage collections save 3 % of the time, and take more memory.
        target_compile_options(pabal_flags INTERFACE --param=ggc-min-heapsize=458752)
    endif()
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
    if(APPLE)
        target_link_options(pabal_flags INTERFACE -Wl,-dead_strip)
    else()
        target_compile_options(pabal_flags INTERFACE
            -fno-semantic-interposition -ffunction-sections -fdata-sections)
        target_link_options(pabal_flags INTERFACE -Wl,--gc-sections)
    endif()
endif()
if(PABAL_SHARED AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # A wheel then runs on systems whose C++ library is older than the compiler's. Some systems have
    # the static library only in a package of its own.
    include(CheckLinkerFlag)
    check_linker_flag(CXX -static-libstdc++ PABAL_HAS_STATIC_LIBSTDCXX)
    if(PABAL_HAS_STATIC_LIBSTDCXX)
        target_link_options(pabal_flags INTERFACE -static-libstdc++
            LINKER:--exclude-libs,libstdc++.a
            LINKER:--version-script=${CMAKE_CURRENT_LIST_DIR}/own_libstdcxx.map)
    endif()
endif()
if(PABAL_SANITIZE)
    target_compile_options(pabal_flags INTERFACE
        -fsanitize=address,undefined -fno-sanitize-recover=all)
    if(PABAL_SANITIZE_EXCEPT)
        target_compile_options(pabal_flags INTERFACE -fno-sanitize=${PABAL_SANITIZE_EXCEPT})
    endif()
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

# pabal_batches(TARGET FILES): divides the files into the fewest batches of similar size, each of
# which is compiled as one file. See docs/decisions/0017-files-are-compiled-in-batches.md.
function(pabal_batches target)
    set(total 0)
    foreach(path ${ARGN})
        get_filename_component(path ${path} ABSOLUTE)
        file(SIZE ${path} bytes)
        math(EXPR total "${total} + ${bytes}")
    endforeach()
    math(EXPR batches "1 + ${total} / ${PABAL_BATCH_BYTES}")
    set(before 0)
    foreach(path ${ARGN})
        get_filename_component(path ${path} ABSOLUTE)
        file(SIZE ${path} bytes)
        math(EXPR batch "${batches} * (${before} + ${bytes} / 2) / (${total} + 1)")
        math(EXPR before "${before} + ${bytes}")
        set_source_files_properties(${path} PROPERTIES UNITY_GROUP ${batch})
    endforeach()
    set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
endfunction()

set(PABAL_COLD_FLAGS -Os)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # These passes take a tenth of the time, and hardly make the code smaller.
    list(APPEND PABAL_COLD_FLAGS
        -fno-code-hoisting -fno-gcse -fno-inline-functions -fno-ipa-cp -fno-ipa-icf -fno-ipa-modref
        -fno-ipa-sra -fno-schedule-insns2 -fno-thread-jumps -fno-tree-pre -fno-tree-pta -fno-tree-vrp)
endif()

# pabal_cold(NAME SOURCES FILES): moves the files from the list SOURCES to the object library
# NAME_cold. An installation optimizes them for size, so no record may pass through them, and they
# must be linked last. See docs/decisions/0030-cold-code-is-named-and-linked-last.md.
function(pabal_cold name list)
    list(TRANSFORM ARGN PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE files)
    foreach(path ${files})
        if(NOT path IN_LIST ${list})
            message(FATAL_ERROR "${path} is listed as cold, but there is no such source.")
        endif()
    endforeach()
    list(REMOVE_ITEM ${list} ${files})
    set(${list} ${${list}} PARENT_SCOPE)
    add_library(${name}_cold OBJECT ${files})
    pabal_batches(${name}_cold ${files})
    if(PABAL_SHARED)
        target_compile_options(${name}_cold PRIVATE "$<$<CONFIG:Release>:${PABAL_COLD_FLAGS}>")
    endif()
endfunction()

# pabal_link_map(TARGET): lets the linker write where each function came from into TARGET.map, which
# tests/repo/cold_code_test.py reads.
function(pabal_link_map target)
    if(NOT APPLE)
        target_link_options(${target} PRIVATE LINKER:-Map=${CMAKE_CURRENT_BINARY_DIR}/${target}.map)
    endif()
endfunction()

# pabal_folder(NAME [NO_EXCEPTIONS] [LINKS other folders] [USES external targets]
# [COLD files]): the sources of cpp/NAME. NO_EXCEPTIONS is for the code of a broker's threads, where
# an exception ends the process: it leaves out the code that would clean up after one. The unwind
# tables stay, for the stack in a crash report and for cpp/base/mistake.h.
function(pabal_folder name)
    cmake_parse_arguments(arg "NO_EXCEPTIONS" "" "LINKS;USES;COLD" ${ARGN})
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
    set(targets pabal_${name})
    if(arg_COLD)
        pabal_cold(pabal_${name} sources ${arg_COLD})
        list(APPEND targets pabal_${name}_cold)
        set(cold $<TARGET_OBJECTS:pabal_${name}_cold>)
    endif()
    add_library(pabal_${name} STATIC ${sources} ${cold})
    pabal_batches(pabal_${name} ${sources})
    list(TRANSFORM arg_LINKS PREPEND pabal_)
    foreach(target ${targets})
        target_include_directories(${target} PUBLIC
            ${CMAKE_SOURCE_DIR}/cpp ${CMAKE_BINARY_DIR}/generated)
        target_link_libraries(${target} PUBLIC pabal_flags ${arg_USES} ${arg_LINKS})
        if(arg_NO_EXCEPTIONS)
            target_compile_options(${target} PRIVATE -fno-exceptions
                $<$<PLATFORM_ID:Darwin>:-funwind-tables>)
        endif()
    endforeach()

    # The parts of libpabal.so; see cpp/embedded/CMakeLists.txt.
    if(arg_NO_EXCEPTIONS)
        set(part PABAL_OBJECTS_WITHOUT_EXCEPTIONS)
    else()
        set(part PABAL_OBJECTS)
    endif()
    set_property(GLOBAL APPEND PROPERTY ${part} $<TARGET_OBJECTS:pabal_${name}>)
    set_property(GLOBAL APPEND PROPERTY PABAL_COLD_OBJECTS ${cold})
endfunction()
