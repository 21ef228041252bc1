# pabal_prefer_newer_libstdcxx(TARGET PREFIX): makes the Python in PREFIX load its own C++ library,
# if that is newer than the system's. A process keeps the first one that it loads. After an older
# one, neither conda's module sqlite3 nor an extension from conda's compiler can be imported.
function(pabal_prefer_newer_libstdcxx target prefix)
    if(NOT EXISTS ${prefix}/lib/libstdc++.so.6)
        return()
    endif()
    set(of_python ${prefix}/lib/libstdc++.so.6)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
        OUTPUT_VARIABLE of_compiler OUTPUT_STRIP_TRAILING_WHITESPACE)
    find_file(of_system libstdc++.so.6 NO_CACHE NO_DEFAULT_PATH
        PATHS /usr/lib/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu /usr/lib64 /usr/lib)
    foreach(library of_python of_compiler of_system)
        get_filename_component(file "${${library}}" REALPATH)
        string(REGEX MATCH "[0-9][0-9.]*$" version_${library} "${file}")
    endforeach()
    if(version_of_python VERSION_GREATER version_of_compiler)
        # With a RUNPATH in place of an RPATH, the loader would skip the interpreter's folders.
        target_link_options(${target} PRIVATE LINKER:--disable-new-dtags)
    endif()
    if(of_system AND version_of_compiler VERSION_GREATER version_of_system)
        # A program may import a wheel such as pyarrow first, which would load the system's.
        set(at_start ${CMAKE_CURRENT_BINARY_DIR}/pabal_libstdcxx.pth)
        file(WRITE ${at_start} "import ctypes; ctypes.CDLL('libstdc++.so.6')\n")
        install(FILES ${at_start} DESTINATION . COMPONENT python)
    endif()
endfunction()
