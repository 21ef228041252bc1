pabal_folder(log NO_EXCEPTIONS LINKS io record wire base
    COLD
        log_copy.cc segment_rewrite.cc)
