# Programs that the conformance tests run beside Apache Kafka.
add_executable(log_samples log_samples.cc)
target_link_libraries(log_samples PRIVATE pabal_flags pabal_log pabal_os)
add_executable(metadata_samples metadata_samples.cc)
target_link_libraries(metadata_samples PRIVATE pabal_flags pabal_runtime pabal_os)
