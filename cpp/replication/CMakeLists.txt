pabal_folder(replication NO_EXCEPTIONS LINKS record wire base)
