# pabal_prefer_newer_libstdcxx(TARGET PREFIX): lets an extension load the C++ library of the Python
# in PREFIX, if that is newer than the compiler's. A process keeps the first one that it loads, and
# conda's module sqlite3 cannot be imported after an older one.
function(pabal_prefer_newer_libstdcxx target prefix)
    if(NOT EXISTS ${prefix}/lib/libstdc++.so.6)
        return()
    endif()
    set(of_python ${prefix}/lib/libstdc++.so.6)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
        OUTPUT_VARIABLE of_compiler OUTPUT_STRIP_TRAILING_WHITESPACE)
    foreach(library of_python of_compiler)
        get_filename_component(file "${${library}}" REALPATH)
        string(REGEX MATCH "[0-9][0-9.]*$" version_${library} "${file}")
    endforeach()
    if(version_of_python VERSION_GREATER version_of_compiler)
        # With a RUNPATH in place of an RPATH, the loader would skip the interpreter's folders.
        target_link_options(${target} PRIVATE LINKER:--disable-new-dtags)
    endif()
endfunction()
