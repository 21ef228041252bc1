pabal_folder(client LINKS controller rpc record io wire security base
    COLD
        admin.cc admin_cluster.cc admin_groups.cc admin_shares.cc)
