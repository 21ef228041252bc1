pabal_folder(client LINKS controller rpc record io wire security base
    COLD
        admin.cc)
