pabal_folder(kerberos NO_EXCEPTIONS LINKS io security columns base USES re2::re2 ${CMAKE_DL_LIBS}
    COLD gssapi.cc identity.cc library.cc local_names.cc mechanism.cc)
