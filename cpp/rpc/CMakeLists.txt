pabal_folder(rpc NO_EXCEPTIONS LINKS kerberos io wire security base)
target_compile_definitions(pabal_rpc PRIVATE PABAL_VERSION="${PABAL_VERSION}")
