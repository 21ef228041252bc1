pabal_folder(kv LINKS os io base USES rocksdb::rocksdb)
