find_package(GTest REQUIRED)
# Tests take much longer to compile than to run.
add_compile_options(-O0)
add_subdirectory(core/unit)
add_subdirectory(core/fuzz)
add_subdirectory(system/conformance)
if(PABAL_SIMULATOR)
    add_subdirectory(core/sim)
endif()
