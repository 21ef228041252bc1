# Zensical's configuration, in the format of MkDocs. website.py appends the menu.
site_name: pabal
use_directory_urls: false
extra_css: [site.css]
extra:
  generator: false

theme:
  font: false
  features: [content.code.copy, navigation.footer, navigation.prune, navigation.tabs, toc.follow]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}

markdown_extensions:
  - md_in_html
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          options:
            docstring_style: numpy
            docstring_options: {warnings: false}
            docstring_section_style: list
            extensions: [docstrings.py]
            filters: ["!^_"]
            inherited_members: true
            merge_init_into_class: true
            separate_signature: true
            # Longer signatures would each start a formatter; site.css wraps them instead.
            line_length: 100000
            show_attribute_values: false
            show_if_no_docstring: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
