find_package(Python3 3.10 REQUIRED COMPONENTS Interpreter Development.Module)
set(PYBIND11_FINDPYTHON ON)
find_package(pybind11 2.13 CONFIG REQUIRED)

# Code that runs rarely is optimized lightly, like SELDOM in cmake/PabalTargets.cmake.
set(seldom bind_admin.cc bind_batch_codecs.cc bind_broker.cc bind_security.cc)
list(APPEND seldom expression_object.cc)
list(APPEND seldom column_types.cc)
list(APPEND seldom bind_driver.cc bind_plan.cc step_object.cc)
list(APPEND seldom bind_application.cc report_object.cc table_page.cc)
list(TRANSFORM seldom PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
add_library(_core_seldom OBJECT ${seldom})
target_compile_options(_core_seldom PRIVATE $<$<CONFIG:Release>:-Og>)
target_link_libraries(_core_seldom PRIVATE pabal pybind11::module)
pabal_batches(_core_seldom ${seldom})

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(REMOVE_ITEM sources ${seldom})
pybind11_add_module(_core NO_EXTRAS ${sources} $<TARGET_OBJECTS:_core_seldom>)
pabal_batches(_core ${sources})
target_link_libraries(_core PRIVATE pabal)
set_target_properties(_core PROPERTIES INSTALL_RPATH "${PABAL_ORIGIN}/lib")
if(PABAL_SHARED)
    # Loads the extension, which fails if it uses a symbol that libpabal.so does not export
    # (PABAL_EXPORTED).
    add_custom_command(TARGET _core POST_BUILD VERBATIM
        COMMAND ${Python3_EXECUTABLE} -c
            "import ctypes, os, sys; ctypes.CDLL(sys.argv[1], os.RTLD_NOW)" $<TARGET_FILE:_core>)
endif()
install(TARGETS _core DESTINATION pabal COMPONENT python)
set(generated ${CMAKE_BINARY_DIR}/generated/python/pabal)
install(FILES ${generated}/config.py ${generated}/errors.py ${generated}/record_layouts.py
    DESTINATION pabal COMPONENT python)
