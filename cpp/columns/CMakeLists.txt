pabal_folder(columns LINKS base wire USES re2::re2 utf8proc::utf8proc xxhash::xxhash)
