pabal_folder(share NO_EXCEPTIONS NO_UNWINDING LINKS metadata record wire base)
