find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter Development.Module)
set(PYBIND11_FINDPYTHON ON)
find_package(pybind11 3.1 CONFIG REQUIRED)
include(PabalRuntime)

# pip puts pybind11 into a new temporary folder for each build, which would be new to ccache too.
set(pybind11_copy ${CMAKE_CURRENT_BINARY_DIR}/pybind11-${pybind11_VERSION})
file(COPY ${pybind11_INCLUDE_DIR}/pybind11 DESTINATION ${pybind11_copy})

file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
pabal_cold(_core sources
    bind_acls.cc bind_admin.cc bind_broker.cc bind_faults.cc bind_properties.cc
    bind_security.cc module.cc options.cc
    streams/bind_application.cc streams/bind_plan.cc streams/expression_object.cc
    streams/report_object.cc streams/step_object.cc streams/table_page.cc)
add_library(_core_hot OBJECT ${sources})
pabal_batches(_core_hot ${sources})
add_library(_core MODULE $<TARGET_OBJECTS:_core_hot> $<TARGET_OBJECTS:_core_cold>)
foreach(part _core_hot _core_cold)
    target_include_directories(${part} SYSTEM PRIVATE ${Python3_INCLUDE_DIRS} ${pybind11_copy})
    target_link_libraries(${part} PRIVATE pabal)
    # Extensions with the same name here pass exceptions through each other's translators, which
    # would upset their count of uncaught ones: this extension may have its own C++ library.
    target_compile_definitions(${part} PRIVATE PYBIND11_STDLIB="_pabal")
endforeach()
target_link_libraries(_core PRIVATE pabal pybind11::python_link_helper)
set_target_properties(_core PROPERTIES
    PREFIX "" SUFFIX ${PYTHON_MODULE_EXTENSION} INSTALL_RPATH "${PABAL_ORIGIN}/lib")
install(TARGETS _core DESTINATION pabal COMPONENT python)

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
