# pabal_unit_tests(NAME FOLDERS folders LINKS libraries [SOURCES files]): the tests of these folders
# in one program, unit_NAME. Folders that use the same headers and templates share a program, which
# compiles these once. See docs/decisions/0017-files-are-compiled-in-batches.md.
function(pabal_unit_tests name)
    cmake_parse_arguments(arg "" "" "FOLDERS;LINKS;SOURCES" ${ARGN})
    set(sources ${arg_SOURCES})
    foreach(folder ${arg_FOLDERS})
        file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*_test.cc)
        list(APPEND sources ${tests})
    endforeach()
    add_executable(unit_${name} ${sources})
    set_target_properties(unit_${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
    target_include_directories(unit_${name} PRIVATE ${CMAKE_SOURCE_DIR})
    list(TRANSFORM arg_LINKS PREPEND pabal_)
    target_link_libraries(unit_${name} PRIVATE pabal_flags GTest::gmock_main ${arg_LINKS})
    add_test(NAME unit_${name} COMMAND unit_${name})
    set_tests_properties(unit_${name} PROPERTIES TIMEOUT 1800 LABELS short)
endfunction()

pabal_unit_tests(data FOLDERS application base columns log record streams
    LINKS application sim log)
pabal_unit_tests(machines FOLDERS controller group metadata replication share transaction
    LINKS sim_node SOURCES ../scenario/transcript.cc)
pabal_unit_tests(ports FOLDERS io os rpc sim kv node embedded LINKS embedded sim_node kv os)
pabal_unit_tests(requests FOLDERS broker client LINKS sim broker client)
pabal_unit_tests(runtime FOLDERS runtime LINKS sim runtime SOURCES runtime/quorum_cluster.cc)

# The random histories would run for minutes without optimization.
pabal_unit_tests(raft FOLDERS raft
    LINKS sim_node SOURCES raft/quorum_world.cc ../scenario/transcript.cc)
target_compile_options(unit_raft PRIVATE -O1)

set(scenarios PABAL_SCENARIOS="${CMAKE_SOURCE_DIR}/tests/core/scenario")
target_compile_definitions(unit_machines PRIVATE ${scenarios})
target_compile_definitions(unit_raft PRIVATE ${scenarios})
target_compile_definitions(unit_ports PRIVATE PABAL_SCENARIOS="${CMAKE_SOURCE_DIR}/tests/core/sim")

# This program replaces `operator new`, and so does clang's ThreadSanitizer. It has one thread.
if(NOT PABAL_THREAD_SANITIZE)
    pabal_unit_tests(wire FOLDERS wire LINKS wire_samples)
endif()
add_subdirectory(wire)
