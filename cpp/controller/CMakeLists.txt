pabal_folder(controller LINKS metadata record wire security base)
