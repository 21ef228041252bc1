pabal_folder(base USES fmt::fmt)
pabal_generated_sources(pabal_base base)
