pabal_folder(record LINKS base USES ZLIB::ZLIB lz4::lz4 snappy::snappy zstd::zstd xxhash::xxhash)
