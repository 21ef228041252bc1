pabal_folder(os LINKS io security base USES asio::asio Threads::Threads)
target_compile_definitions(pabal_os PRIVATE PABAL_VERSION="${PABAL_VERSION}")
# Asio uses aligned_alloc only if certain headers were included before it, so files could differ.
# Disabling it makes them all equal.
target_compile_definitions(pabal_os PRIVATE
    ASIO_STANDALONE ASIO_NO_DEPRECATED ASIO_DISABLE_STD_ALIGNED_ALLOC)
