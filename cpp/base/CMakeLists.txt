pabal_folder(base USES fmt::fmt OpenSSL::Crypto utf8proc::utf8proc)
pabal_generated_sources(pabal_base base)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    # The instructions for CRC-32C, which only the very first of these processors lack.
    target_compile_options(pabal_base PRIVATE -march=armv8-a+crc)
endif()
