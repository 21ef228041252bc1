pabal_folder(share LINKS metadata record wire base)
