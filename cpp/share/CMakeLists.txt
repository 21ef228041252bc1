pabal_folder(share NO_EXCEPTIONS LINKS metadata record wire base)
