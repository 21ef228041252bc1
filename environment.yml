# Everything that compiling pabal needs, on any Linux and without root:
#
#     micromamba create --file environment.yml     # or: conda env create
#     micromamba run --name pabal pip install .
name: pabal
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python>=3.10,<3.16
  - pip
  - gxx>=12
  - binutils
  - cmake>=3.22
  - ninja
  - cli11
  - fmt
  - libutf8proc
  - lz4-c
  - nlohmann_json
  - openssl>=3
  - re2
  - rocksdb
  - snappy
  - tomlplusplus
  - xxhash
  - zlib
  - zstd
  # For the C++ tests.
  - gmock
  - gtest
