# One run of the generator writes all files that are derived from the tables. PABAL_GENERATED lists
# them. Each folder compiles the generated sources of its name.
file(GLOB_RECURSE tables CONFIGURE_DEPENDS
    ${CMAKE_CURRENT_SOURCE_DIR}/*.table ${CMAKE_CURRENT_SOURCE_DIR}/*.api
    ${CMAKE_CURRENT_SOURCE_DIR}/*.rec ${CMAKE_CURRENT_SOURCE_DIR}/gen/*.py)
set(out ${CMAKE_BINARY_DIR}/generated)
set(generate ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen/generate.py
    --schema ${CMAKE_CURRENT_SOURCE_DIR} --out ${out})
execute_process(COMMAND ${generate} --list
    OUTPUT_VARIABLE names OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" names "${names}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${tables})

list(TRANSFORM names PREPEND ${out}/ OUTPUT_VARIABLE files)
add_custom_command(
    OUTPUT ${out}/stamp BYPRODUCTS ${files}
    COMMAND ${generate} --stamp ${out}/stamp
    DEPENDS ${tables}
    COMMENT "Generating from cpp/schema" VERBATIM)
add_custom_target(pabal_schema DEPENDS ${out}/stamp)
set(PABAL_GENERATED ${files} CACHE INTERNAL "Files written by the generator")

# pabal_generated_sources(TARGET FOLDER): compiles the generated sources of FOLDER into TARGET, as
# one batch.
function(pabal_generated_sources target folder)
    set(sources ${PABAL_GENERATED})
    list(FILTER sources INCLUDE REGEX "/generated/${folder}/[^/]*\\.cc$")
    target_sources(${target} PRIVATE ${sources})
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP generated)
    add_dependencies(${target} pabal_schema)
endfunction()
