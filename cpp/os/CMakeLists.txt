pabal_folder(os LINKS io security base USES Threads::Threads)
target_compile_definitions(pabal_os PRIVATE PABAL_VERSION="${PABAL_VERSION}")
