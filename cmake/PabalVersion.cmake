# The version, which pyproject.toml owns, and the commit that is being built.

file(STRINGS ${CMAKE_SOURCE_DIR}/pyproject.toml version_line REGEX "^version = ")
# Clients send the version to brokers, which refuse characters such as "+" (KIP-511).
if(NOT version_line MATCHES [[^version = "([0-9a-z.]+)"$]])
    message(FATAL_ERROR
        "pyproject.toml needs one version of digits, letters and dots; found: ${version_line}")
endif()
set(PABAL_VERSION ${CMAKE_MATCH_1})
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/pyproject.toml)

# Every build looks the commit up. The core does not contain it, so a new commit compiles only
# commit.cc, and links only the programs again.
set(PABAL_COMMIT_FOLDER ${CMAKE_BINARY_DIR}/generated/commit)
add_custom_target(pabal_find_commit
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/cmake/commit.py ${PABAL_COMMIT_FOLDER}
    BYPRODUCTS ${PABAL_COMMIT_FOLDER}/commit.cc ${PABAL_COMMIT_FOLDER}/commit.txt
    COMMENT "Looking up the commit" VERBATIM)
add_library(pabal_commit OBJECT ${PABAL_COMMIT_FOLDER}/commit.cc)
target_include_directories(pabal_commit PRIVATE ${CMAKE_SOURCE_DIR}/cpp)
set_target_properties(pabal_commit PROPERTIES UNITY_BUILD OFF)
add_dependencies(pabal_commit pabal_find_commit)
install(FILES ${PABAL_COMMIT_FOLDER}/commit.txt DESTINATION pabal/_base COMPONENT python)
