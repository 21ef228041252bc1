foreach(folder base wire record columns rpc raft metadata controller group share transaction
        replication streams io log runtime broker client application node os kv sim embedded)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
