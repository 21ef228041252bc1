pabal_folder(rpc LINKS io wire security base SELDOM credentials.cc http.cc session.cc)
