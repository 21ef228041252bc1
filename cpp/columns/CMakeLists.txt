pabal_folder(columns LINKS base wire)
