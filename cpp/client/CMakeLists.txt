pabal_folder(client LINKS controller metadata rpc record io wire security base
    COLD
        admin.cc broker_listing.cc)
