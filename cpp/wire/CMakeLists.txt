pabal_folder(wire NO_EXCEPTIONS LINKS base COLD admin_messages.cc)
pabal_generated_sources(pabal_wire wire)
