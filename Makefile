# make demo   set everything up and run the demonstration
# make test   set everything up and run every test
# make build  set everything up and install pabal into .venv
# make wheel  make dist/pabal-*.whl, which needs nothing installed
# make docs   the documents and the API reference as pages, in build/docs
# make check-all, sanitize, bench, bench-short, clean: see below
#
# Set-up is done once and again only when something that it depends on changed.

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
JOBS ?= $(shell nproc 2>/dev/null || echo 2)
DATABASES = postgresql mariadb-server-core mariadb-client-core
SOURCES = $(shell find cpp cmake python -type f -not -name '*.pyc') CMakeLists.txt pyproject.toml
TESTS = $(shell find tests benchmarks -name '*.cc' -o -name '*.h' -o -name CMakeLists.txt)

# Checkouts in other folders find what ccache, where there is one, has kept of this one.
export CCACHE_BASEDIR := $(CURDIR)
export CCACHE_NOHASHDIR := true

CONFIGURE_SANITIZED = cmake -S . -G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo \
    -DCMAKE_CXX_FLAGS_RELWITHDEBINFO="-O1 -g1" -DPython3_EXECUTABLE=$(CURDIR)/$(BIN)/python
# Without this, the sanitizers' reports show addresses instead of functions.
SYMBOLIZER = external_symbolizer_path=$(shell command -v addr2line)

.PHONY: demo test databases build wheel docs sanitize sanitize-build check-all bench bench-short clean

# The demonstration can do without pabal-sim, which takes a third of the compile time: the first
# `make build` or `make test` adds it.
demo: $(VENV)/.demo $(if $(wildcard $(VENV)/.installed),$(VENV)/.installed,$(VENV)/.core)
	$(BIN)/pabal demo

build: $(VENV)/.installed

wheel: $(VENV)/.wheel $(VENV)/.installed
	CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/wheel.py

test: databases $(VENV)/.test build/.tests
	ctest --test-dir build/release --output-on-failure -j $(JOBS)
	$(BIN)/python -m pytest $(PYTEST_FLAGS)

docs: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python docs/make/kafka_users.py
	$(BIN)/python docs/make/pages.py

# The second compiler, with AddressSanitizer and UndefinedBehaviorSanitizer. They make simulations
# several times slower, so new seeds and the checks of the simulator itself are left to `make test`.
sanitize: export ASAN_OPTIONS = $(SYMBOLIZER)
sanitize: sanitize-build
	ctest --test-dir build/sanitize --output-on-failure -j $(JOBS) -E '^sim_(.*_twice|.*_fresh|sabotages)$$'

sanitize-build: build/.system-clang $(VENV)/.test
	CC=clang-19 CXX=clang++-19 $(CONFIGURE_SANITIZED) -B build/sanitize -DPABAL_SANITIZE=ON
	cmake --build build/sanitize -j $(JOBS)

# Every other combination: each compiler, with and without sanitizers, and ThreadSanitizer.
check-all: export TSAN_OPTIONS = suppressions=$(CURDIR)/tests/thread_sanitizer.txt $(SYMBOLIZER)
check-all: test sanitize
	for compiler in g++ clang++-19; do \
	    for option in PABAL_SANITIZE PABAL_THREAD_SANITIZE; do \
	        CXX=$$compiler $(CONFIGURE_SANITIZED) -B build/$$compiler-$$option -D$$option=ON && \
	        cmake --build build/$$compiler-$$option -j $(JOBS) && \
	        ctest --test-dir build/$$compiler-$$option --output-on-failure || exit 1; \
	    done; \
	done

# Both write build/performance.md. The first takes hours, the second about ten minutes.
bench: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks $(BENCH_FLAGS)

bench-short: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks --short $(BENCH_FLAGS)

clean:
	rm -rf build dist $(VENV)

build/.system:
	sh cmake/system_packages.sh
	mkdir -p build && touch $@

build/.system-clang: build/.system
	sh cmake/system_packages.sh clang-19 libclang-rt-19-dev
	touch $@

# The tests of connectors start these servers themselves, and are skipped if they are missing.
databases: build/.system
	@sh cmake/system_packages.sh $(DATABASES) || \
	    echo "pabal: going on; the tests that need PostgreSQL or MariaDB will be SKIPPED" >&2

$(VENV)/.created: build/.system
	@echo "Creating the Python environment $(VENV)"
	@$(PYTHON) -m venv $(VENV)
	@$(BIN)/pip install --quiet --upgrade pip "scikit-build-core>=0.10" "pybind11>=2.13"
	@touch $@

# The optional dependencies of pyproject.toml that each of these needs.
$(VENV)/.demo: EXTRAS = demo
# The flights come with pandas, which the demonstration does not import.
$(VENV)/.demo: PIP_FLAGS = --no-compile
$(VENV)/.test: EXTRAS = test
$(VENV)/.wheel: EXTRAS = wheel
$(VENV)/.demo $(VENV)/.test $(VENV)/.wheel: $(VENV)/.created pyproject.toml Makefile
	@echo "Installing the Python packages for: $(EXTRAS)"
	@$(BIN)/pip install --quiet $(PIP_FLAGS) $$($(BIN)/python cmake/extras.py $(EXTRAS))
	@touch $@

# Sources that change during a build are newer than it: the mark gets the time at which it started.
INSTALL = CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/install.py

$(VENV)/.core: $(VENV)/.created $(SOURCES)
	@touch $@.begun
	@$(INSTALL) -Ccmake.define.PABAL_SIMULATOR=OFF
	@mv $@.begun $@

$(VENV)/.installed: $(VENV)/.created $(SOURCES)
	@touch $@.begun
	@$(INSTALL) -Ccmake.define.PABAL_SIMULATOR=ON
	@mv $@.begun $@

# The C++ tests link the libraries that were compiled for the installation.
build/.tests: $(VENV)/.installed $(TESTS)
	touch $@.begun
	cmake -S . -B build/release -DPABAL_TESTS=ON
	cmake --build build/release -j $(JOBS) --target tests/all
	mv $@.begun $@
