pabal_folder(transaction NO_EXCEPTIONS LINKS record wire base)
