pabal_folder(broker LINKS runtime rpc log io metadata controller group replication record wire security base
    SELDOM alter_configs.cc authorizer.cc refusals.cc listener_security.cc security.cc
    topic_creation.cc handlers/19_*.cc handlers/2[01]_*.cc handlers/[3-57-9]*.cc
    handlers/6[0-79]_*.cc)
