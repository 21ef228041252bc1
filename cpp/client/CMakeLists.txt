pabal_folder(client LINKS controller rpc record io wire security base SELDOM admin*.cc)
