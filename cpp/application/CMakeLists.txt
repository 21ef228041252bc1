pabal_folder(application LINKS streams columns client record io wire base)
