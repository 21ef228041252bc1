find_package(GTest REQUIRED)
# Tests take much longer to compile than to run.
add_compile_options(-O0)
add_subdirectory(unit)
add_subdirectory(fuzz)
add_subdirectory(conformance)
if(PABAL_SIMULATOR)
    add_subdirectory(sim)
endif()
