pabal_folder(streams LINKS columns record base)
