pabal_folder(rpc NO_EXCEPTIONS LINKS io wire security base)
