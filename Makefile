# make demo   set everything up and run the demonstration
# make lab    set everything up and open the notebooks in JupyterLab
# make test   set everything up and run the short test suite; make test-all adds the long one
# make build  set everything up and install pabal into .venv, with its simulator
# make quick  run the tests of what you changed
# make lint   run the linters on new files; make format rewrites these files
# make wheel  make dist/pabal-*.whl, with its dependencies beside it
# make dist   make and check the sdist and the wheel of a release
# make image  make the container image `pabal` from the wheel; CONTAINER_ENGINE=podman uses podman
# make docs   renew the generated reference, and build the manual as a site in build/docs
#
# docs/internals/developing.md describes these and the other targets, and .ci/checks.mk has the long
# checks before a release. Set-up is repeated only when something that it depends on changed.

PYTHON ?= python3
CONTAINER_ENGINE ?= docker
VENV := .venv
BIN := $(VENV)/bin
BUILD := build/release
JOBS ?= $(shell nproc 2>/dev/null || echo 2)
DATABASES = postgresql mariadb-server-core mariadb-client-core
KERBEROS = krb5-kdc krb5-admin-server krb5-user
SOURCES = $(shell find cpp cmake python -type f -not -name '*.pyc') CMakeLists.txt pyproject.toml \
    $(wildcard notebooks/*.ipynb tests/core/sim/*.toml)
TESTS = $(shell find tests benchmarks -name '*.cc' -o -name '*.h' -o -name CMakeLists.txt)
# For the targets that need no simulator. An installation that has the simulator keeps it.
PRODUCT = $(or $(wildcard $(VENV)/.installed),$(VENV)/.product)

# Where the system's do not serve, cmake/system_packages.sh puts Python and g++ into build/conda.
# The Python environment has CMake and Ninja if the system lacks them.
export PATH := $(CURDIR)/build/conda/bin:$(PATH):$(abspath $(BIN))

# Checkouts share the sanitized builds too, although their debug information names a folder.
export CCACHE_NOHASHDIR := true

CTEST = ctest --output-on-failure -j $(JOBS) --test-dir
# Many tests wait, so there are more workers than cores. Without cached bytecode, each process that
# a test starts would compile its imports again.
SPARE_WORKERS = 1
PYTEST = env -u PYTHONDONTWRITEBYTECODE $(BIN)/python -m pytest -n $$(($(JOBS) + $(SPARE_WORKERS))) \
    --dist loadgroup --no-loadscope-reorder
CONFIGURE = cmake -S . -G Ninja -DPython3_EXECUTABLE=$(shell $(PYTHON) -c 'import sys; print(sys.executable)')
CONFIGURE_SANITIZED = $(CONFIGURE) -DCMAKE_BUILD_TYPE=RelWithDebInfo \
    -DCMAKE_CXX_FLAGS_RELWITHDEBINFO="-O1 -g1"
# Without this, the sanitizers' reports show addresses instead of functions.
SYMBOLIZER = external_symbolizer_path=$(shell command -v addr2line)

.PHONY: demo lab build test test-all test-long check-units quick lint format wheel sdist dist \
    image image-libraries docs sanitize sanitize-build bench bench-short bench-summary clean \
    databases browser kerberos promtool runsc micromamba

demo: $(VENV)/.demo $(PRODUCT)
	$(BIN)/pabal demo

lab: $(VENV)/.lab $(PRODUCT)
	$(BIN)/pabal lab $(LAB_FLAGS)

build: $(VENV)/.installed

test: SPARE_WORKERS = 3
test: $(VENV)/.test-short $(PRODUCT)
	$(PYTEST) $(PYTEST_FLAGS)

test-all: SUITE = all
test-all: check-units test-long

# The simulations, and the Python tests that `make test` leaves out.
SUITE = long
test-long: export PATH := $(PATH):$(CURDIR)/build/promtool/usr/bin
test-long: databases browser kerberos promtool runsc $(VENV)/.test build/.samples
	$(CTEST) build/release -LE 'short|exhaustive'
	$(PYTEST) --suite=$(SUITE) $(PYTEST_FLAGS)

# The tests of `make sanitize`, without its simulations, on the core that g++ compiled for users.
check-units: build/.tests
	$(CTEST) build/release -L short -LE exhaustive

quick: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python .ci/quick.py $(if $(SINCE),--since $(SINCE)) -- $(PYTEST)

lint: build/.system-lint $(VENV)/.lint
	$(BIN)/python .ci/lint.py

format: build/.system-lint $(VENV)/.lint
	$(BIN)/python .ci/lint.py --fix

wheel: $(VENV)/.wheel $(VENV)/.installed
	CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/wheel.py

sdist: $(VENV)/.dist
	$(BIN)/python cmake/sdist.py

# The sdist comes first, because it refuses uncommitted changes before anything is compiled.
dist: micromamba sdist
	$(MAKE) wheel
	$(BIN)/python -m twine check --strict dist/pabal-*
	$(BIN)/python cmake/check_wheels.py wheel
	CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/check_wheels.py sdist

# Podman's own format has no health check.
image: wheel image-libraries
	BUILDAH_FORMAT=docker $(CONTAINER_ENGINE) build $(if $(BASE),--build-arg BASE=$(BASE)) -t pabal .

image-libraries: $(VENV)/.created
	$(BIN)/pip download --quiet --only-binary :all: --dest dist/image 'obstore>=0.12.1'

docs: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python docs/make/kafka_users.py
	$(BIN)/python docs/make/reference.py
	$(BIN)/python docs/make/website.py

# The second compiler, with AddressSanitizer and UndefinedBehaviorSanitizer, on the unit tests and
# short simulations. Without -O1, the tests with random histories would take twenty times as long.
sanitize: export ASAN_OPTIONS = $(SYMBOLIZER)
sanitize: sanitize-build
	$(CTEST) build/sanitize -L short

# These checks guard every use of a pointer, which makes the build much slower. AddressSanitizer
# reports most of the same bugs, and `make check-compilers` has all checks.
sanitize-build: build/.system-clang
	CXX=clang++-22 $(CONFIGURE_SANITIZED) -B build/sanitize -DPABAL_SANITIZE=ON \
	    -DPABAL_SANITIZE_EXCEPT=null,alignment,vptr,object-size,function
	cmake --build build/sanitize -j $(JOBS) --target tests/all pabal-sim

# Both write build/performance.md. The first takes hours, the second about ten minutes.
# `make bench-summary` renews docs/reference/performance.md and benchmarks/SUMMARY.md, in two hours.
bench: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks $(BENCH_FLAGS)

bench-short: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks --short $(BENCH_FLAGS)

bench-summary: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks summary publish $(BENCH_FLAGS)

clean:
	rm -rf build dist $(VENV)

build/.system: cmake/system_packages.sh cmake/packages.txt
	sh cmake/system_packages.sh core python
	@sh cmake/system_packages.sh --packages ccache 2>/dev/null || \
	    echo "pabal: going on without a compiler cache" >&2
	mkdir -p build && touch $@

build/.system-all: PACKAGES = simulator tests benchmarks
build/.system-clang: PACKAGES = --packages clang-22 libclang-rt-22-dev
build/.system-lint: PACKAGES = --packages clang-22 clang-format-22 clang-tidy-22 node-typescript
build/.system-clang build/.system-lint: build/.system-all
build/.system-all build/.system-clang build/.system-lint: build/.system
	sh cmake/system_packages.sh $(PACKAGES)
	touch $@

# The tests of connectors start these servers themselves, and are skipped if they are missing.
databases: build/.system
	@sh cmake/system_packages.sh --packages $(DATABASES) || \
	    echo "pabal: going on; the tests that need PostgreSQL or MariaDB will be SKIPPED" >&2

# Playwright's Node.js needs libatomic, which otherwise comes only with Debian's compiler.
browser: build/.system
	@sh cmake/system_packages.sh --packages chromium libatomic1 || \
	    echo "pabal: going on; the tests of the console that need Chromium will be SKIPPED" >&2

kerberos: build/.system
	@sh cmake/system_packages.sh --packages $(KERBEROS) || \
	    echo "pabal: going on; the tests that need a KDC will be SKIPPED" >&2

# Debian 12 has it in a package that would start a server, so the package is only unpacked.
promtool: build/.system
	@command -v promtool >/dev/null || (mkdir -p build/promtool && cd build/promtool && \
	    (apt-get download -qq promtool || apt-get download -qq prometheus) && \
	    dpkg -x *.deb .) 2>/dev/null || \
	    echo "pabal: going on; the tests of the alerts that need promtool will be SKIPPED" >&2

# Debian 12's gVisor is too old, so that of Debian 13 is unpacked.
runsc: build/.system
	@[ -e build/runsc/usr/bin/runsc ] || \
	    sh cmake/unpack_packages.sh build/runsc "$$(dpkg --print-architecture)" trixie runsc || \
	    echo "pabal: going on; the tests that need gVisor will be SKIPPED" >&2

micromamba:
	@command -v micromamba >/dev/null || \
	    { echo "pabal: install micromamba: this target needs programs of conda-forge" >&2; exit 1; }

$(VENV)/.created: build/.system
	@echo "Creating the Python environment $(VENV)"
	@$(PYTHON) -m venv $(VENV)
	@$(BIN)/pip install --quiet --upgrade pip "scikit-build-core>=1.2" "pybind11>=3.1" \
	    $$(for tool in cmake ninja; do command -v $$tool >/dev/null || echo $$tool; done)
	@touch $@

# The optional dependencies of pyproject.toml that each of these needs.
$(VENV)/.cross: EXTRAS = cross
$(VENV)/.demo: EXTRAS = demo frames pytest
$(VENV)/.dist: EXTRAS = dist
$(VENV)/.lab: EXTRAS = notebook
$(VENV)/.lint: EXTRAS = lint
$(VENV)/.test: EXTRAS = test
$(VENV)/.test-short: EXTRAS = test-short
$(VENV)/.wheel: EXTRAS = wheel
# Most of their modules are never imported, so Python compiles them on demand.
$(addprefix $(VENV)/.,cross demo dist lab lint test test-short wheel): $(VENV)/.created \
    pyproject.toml Makefile
	@echo "Installing the Python packages for: $(EXTRAS)"
	@$(BIN)/pip install --quiet --no-compile $$($(BIN)/python cmake/extras.py $(EXTRAS))
	@touch $@

# Sources that change during a build are newer than it: the mark gets the time at which it started.
# build/release keeps its PABAL_WARNINGS. No target changes it, which would compile everything again.
INSTALL = CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/install.py $(BUILD) \
    $(if $(PABAL_WARNINGS),-Ccmake.define.PABAL_WARNINGS=$(PABAL_WARNINGS))

$(VENV)/.product: $(VENV)/.created $(SOURCES)
	@touch $@.begun
	@$(INSTALL) -Ccmake.define.PABAL_SIMULATOR=OFF
	@mv $@.begun $@

$(VENV)/.installed: $(VENV)/.created $(SOURCES) | build/.system-all
	@touch $@.begun
	@$(INSTALL) -Ccmake.define.PABAL_SIMULATOR=ON
	@touch -r $@.begun $(VENV)/.product
	@mv $@.begun $@

# The C++ tests link the libraries that were compiled for the installation. The samples are the
# programs that Python tests call.
build/.samples: TARGETS = log_samples metadata_samples wire_bridge
build/.tests: TARGETS = tests/all
build/.tests: build/.samples
build/.samples build/.tests: $(VENV)/.installed $(TESTS)
	touch $@.begun
	cmake -S . -B build/release -DPABAL_TESTS=ON
	cmake --build build/release -j $(JOBS) --target $(TARGETS)
	mv $@.begun $@

include .ci/checks.mk
