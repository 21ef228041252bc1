pabal_folder(columns LINKS base wire USES re2 utf8proc)
