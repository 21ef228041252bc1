# Everything that compiling pabal needs, on any Linux and without root:
#
#     micromamba create --file environment.yml     # or: conda env create
#     micromamba run --name pabal pip install .
name: pabal
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.15
  - pip
  - gxx>=16
  - binutils
  - cmake>=4.4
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
