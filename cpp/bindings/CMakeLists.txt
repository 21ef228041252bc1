find_package(Python3 3.10 REQUIRED COMPONENTS Interpreter Development.Module)
set(PYBIND11_FINDPYTHON ON)
find_package(pybind11 2.13 CONFIG REQUIRED)
include(PabalRuntime)

# pip puts pybind11 into a new temporary folder for each build, which would be new to ccache too.
set(pybind11_copy ${CMAKE_CURRENT_BINARY_DIR}/pybind11-${pybind11_VERSION})
file(COPY ${pybind11_INCLUDE_DIR}/pybind11 DESTINATION ${pybind11_copy})

# pabal_extension(TARGET HEADERS SUFFIX COMPONENT): the extension module for the Python with these
# headers and this suffix of module files.
function(pabal_extension target headers suffix component)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
    set(cold
        bind_acls.cc bind_admin.cc bind_broker.cc bind_faults.cc bind_properties.cc
        bind_security.cc module.cc options.cc
        streams/bind_application.cc streams/bind_plan.cc streams/expression_object.cc
        streams/report_object.cc streams/step_object.cc streams/table_page.cc)
    pabal_cold(${target} sources ${cold})
    add_library(${target}_hot OBJECT ${sources})
    pabal_batches(${target}_hot ${sources})
    add_library(${target} MODULE $<TARGET_OBJECTS:${target}_hot> $<TARGET_OBJECTS:${target}_cold>)
    foreach(part ${target}_hot ${target}_cold)
        target_include_directories(${part} SYSTEM PRIVATE ${headers} ${pybind11_copy})
        target_link_libraries(${part} PRIVATE pabal)
    endforeach()
    target_link_libraries(${target} PRIVATE pabal pybind11::python_link_helper)
    set_target_properties(${target} PROPERTIES
        OUTPUT_NAME _core PREFIX "" SUFFIX ${suffix} INSTALL_RPATH "${PABAL_ORIGIN}/lib")
    install(TARGETS ${target} DESTINATION pabal COMPONENT ${component})
endfunction()

pabal_extension(_core "${Python3_INCLUDE_DIRS}" ${PYTHON_MODULE_EXTENSION} python)
pabal_prefer_newer_libstdcxx(_core ${Python3_STDLIB}/../..)
if(PABAL_SHARED)
    pabal_link_map(_core)
    # Loads the extension, which fails if it uses a symbol that libpabal.so does not export
    # (PABAL_EXPORTED).
    add_custom_command(TARGET _core POST_BUILD VERBATIM
        COMMAND ${Python3_EXECUTABLE} -c
            "import ctypes, os, sys; ctypes.CDLL(sys.argv[1], os.RTLD_NOW)" $<TARGET_FILE:_core>)
endif()
set(generated ${CMAKE_BINARY_DIR}/generated/python/pabal)
install(FILES ${generated}/config.py ${generated}/errors.py DESTINATION pabal COMPONENT python)
install(FILES ${generated}/record_layouts.py DESTINATION pabal/_protocol COMPONENT python)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/notebooks DESTINATION pabal COMPONENT python
    FILES_MATCHING PATTERN "*.ipynb" REGEX "/(\\.ipynb_checkpoints|__pycache__)$" EXCLUDE)

# `make wheels` adds the extensions for other versions of Python, which share the compiled core.
# Each entry is a tag such as cp314, the folder of the headers, and the suffix.
set(others "${PABAL_OTHER_PYTHONS}")
while(others)
    list(POP_FRONT others tag headers suffix)
    pabal_extension(_core_${tag} ${headers} ${suffix} ${tag})
    set_target_properties(_core_${tag} _core_${tag}_hot _core_${tag}_cold
        PROPERTIES EXCLUDE_FROM_ALL ON)
endwhile()
