# Fuzz targets. Each *_fuzz.cc defines LLVMFuzzerTestOneInput and has its corpus in corpus/NAME.
# Without PABAL_FUZZ each is linked with replay.cc, and its corpus runs as an ordinary test. With it
# (and clang) each becomes a libFuzzer program: build/fuzz/NAME_fuzz tests/core/fuzz/corpus/NAME.
option(PABAL_FUZZ "Link the fuzz targets with libFuzzer; needs clang" OFF)
if(PABAL_FUZZ)
    # The core counts its branches for the fuzzer. Build only the *_fuzz targets, with PABAL_SANITIZE;
    # other programs would lack the symbols for the counters.
    target_compile_options(pabal_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# pabal_fuzz(NAME [SEEDS count] LINKS folders): the target of NAME_fuzz.cc. With SEEDS, it has no
# corpus: it is linked with seeded.cc, and its test runs so many random inputs.
function(pabal_fuzz name)
    cmake_parse_arguments(arg "" "SEEDS" "LINKS" ${ARGN})
    add_executable(${name}_fuzz ${name}_fuzz.cc)
    target_include_directories(${name}_fuzz PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(${name}_fuzz PRIVATE pabal_flags)
    foreach(link ${arg_LINKS})
        target_link_libraries(${name}_fuzz PRIVATE pabal_${link})
    endforeach()
    if(PABAL_FUZZ)
        target_compile_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
        target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
    elseif(arg_SEEDS)
        target_sources(${name}_fuzz PRIVATE seeded.cc)
        target_compile_options(${name}_fuzz PRIVATE -O1)  # They run for longer than they compile.
        add_test(NAME fuzz_${name} COMMAND ${name}_fuzz 1 ${arg_SEEDS})
        set_tests_properties(fuzz_${name} PROPERTIES TIMEOUT 300 LABELS short)
        add_test(NAME fuzz_${name}_seeded
            COMMAND sh -c [[exec "$0" "${PABAL_SEED:-1000}" 5000]] $<TARGET_FILE:${name}_fuzz>)
        set_tests_properties(fuzz_${name}_seeded PROPERTIES TIMEOUT 1800 LABELS "seeded;exhaustive")
    else()
        target_sources(${name}_fuzz PRIVATE replay.cc)
        add_test(NAME fuzz_${name}
            COMMAND ${name}_fuzz ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
        set_tests_properties(fuzz_${name} PROPERTIES TIMEOUT 300 LABELS short)
    endif()
endfunction()

pabal_fuzz(record_batch LINKS record)
pabal_fuzz(legacy_message LINKS record)
pabal_fuzz(wire_decode LINKS wire_samples)
pabal_fuzz(segment_recovery LINKS log)
pabal_fuzz(login LINKS security)
pabal_fuzz(token LINKS rpc)
pabal_fuzz(key_store LINKS security)
pabal_fuzz(columns LINKS columns)
pabal_fuzz(group_requests SEEDS 100 LINKS sim_misbehaving group)
pabal_fuzz(transaction_requests SEEDS 100 LINKS sim_misbehaving transaction metadata)
pabal_fuzz(queue_requests SEEDS 50 LINKS sim_misbehaving share)
pabal_fuzz(controller_requests SEEDS 50 LINKS sim_misbehaving controller)
