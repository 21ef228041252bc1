pabal_folder(transaction LINKS record wire base)
