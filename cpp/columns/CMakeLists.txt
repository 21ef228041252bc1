pabal_folder(columns LINKS base wire USES cctz re2 utf8proc pabal_xxhash)
