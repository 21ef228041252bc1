# Random messages of every kind.
add_library(pabal_wire_samples STATIC sampler.cc)
target_include_directories(pabal_wire_samples PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(pabal_wire_samples PUBLIC pabal_wire)
pabal_generated_sources(pabal_wire_samples wire_samples)

# Prints messages for the independent codecs of tests/core/unit/schema.
add_executable(wire_bridge wire_bridge.cc)
target_link_libraries(wire_bridge PRIVATE pabal_wire_samples)
