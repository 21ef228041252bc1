pabal_folder(wire NO_EXCEPTIONS LINKS base)
pabal_generated_sources(pabal_wire wire)
