pabal_folder(group NO_EXCEPTIONS LINKS metadata record wire base USES pabal_xxhash)
