pabal_folder(metadata LINKS record wire security base)
