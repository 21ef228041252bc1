# make demo   set everything up and run the demonstration
# make lab    set everything up and open the notebooks in JupyterLab
# make test   set everything up and run the short test suite; make test-all adds the long one
# make build  set everything up and install pabal into .venv, with its simulator
# make quick  run the tests of what you changed
# make lint   run the linters on new files; make format rewrites these files
# make wheel  make dist/pabal-*.whl, with its dependencies beside it; make wheels, for every Python
# make dist   make and check the sdist and the wheels of a release; PYTHONS=3.11 selects wheels
# make image  make the container image `pabal` from the wheel; CONTAINER_ENGINE=podman uses podman
# make docs   renew the generated reference, and build the manual as a site in build/docs
#
# docs/internals/developing.md describes these and the other targets. Set-up is repeated only when
# something that it depends on changed.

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

# Where apt cannot be used, cmake/system_packages.sh puts Python and the compiler into build/conda.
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
PYTEST_WITH_EXHAUSTIVE = $(PYTEST) -m ""
SERVERS = $(CURDIR)/build/servers
NEWEST = $(CURDIR)/build/newest
CONDA_CREATE = micromamba create --yes --quiet --override-channels --channel conda-forge
SPARK = build/pyspark-4.3.0
MINUTES ?= 10
SEEDED = PYTHONPATH=tests $(BIN)/python -m python.connect.seeded --minutes $(MINUTES)
CONFIGURE = cmake -S . -G Ninja -DPython3_EXECUTABLE=$(shell $(PYTHON) -c 'import sys; print(sys.executable)')
CONFIGURE_SANITIZED = $(CONFIGURE) -DCMAKE_BUILD_TYPE=RelWithDebInfo \
    -DCMAKE_CXX_FLAGS_RELWITHDEBINFO="-O1 -g1"
CHECK_WITH = CXX=$(1) $(CONFIGURE_SANITIZED) -B build/$(1)-$(2) -D$(2)=ON && \
    cmake --build build/$(1)-$(2) -j $(JOBS) && $(CTEST) build/$(1)-$(2)
# Without this, the sanitizers' reports show addresses instead of functions.
SYMBOLIZER = external_symbolizer_path=$(shell command -v addr2line)

.PHONY: demo build test test-all quick lint format wheel wheels docs databases browser sanitize \
    sanitize-build check-all check-compilers check-wheels check-aarch64 check-databases check-seeds \
    check-faults check-exhaustive check-macos check-shop check-reports check-bare bench bench-short \
    bench-summary check-buckets lab sdist dist image check-image micromamba clean \
    image-libraries check-engines check-passage check-kubernetes check-newest promtool \
    check-oldest check-pytest check-races check-threads kerberos check-kerberos test-long check-units \
    check-releases check-places runsc check-procedures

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

wheels: $(VENV)/.wheel $(VENV)/.installed
	CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/wheel.py $(or $(PYTHONS),--every-python)

sdist: $(VENV)/.dist
	$(BIN)/python cmake/sdist.py

# The sdist comes first, because it refuses uncommitted changes before anything is compiled.
dist: micromamba sdist
	$(MAKE) wheels
	$(BIN)/python -m twine check --strict dist/pabal-*
	$(BIN)/python cmake/check_wheels.py $(PYTHONS)
	CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) $(BIN)/python cmake/check_wheels.py sdist

# Podman's own format has no health check.
image: wheel image-libraries
	BUILDAH_FORMAT=docker $(CONTAINER_ENGINE) build $(if $(BASE),--build-arg BASE=$(BASE)) -t pabal .

image-libraries: $(VENV)/.created
	$(BIN)/pip download --quiet --only-binary :all: --dest dist/image 'obstore>=0.8'

docs: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python docs/make/kafka_users.py
	$(BIN)/python docs/make/reference.py
	$(BIN)/python docs/make/website.py

# The second compiler, with AddressSanitizer and UndefinedBehaviorSanitizer, on the unit tests and
# short simulations. Without -O1, the tests with random histories would take twenty times as long.
sanitize check-compilers: export ASAN_OPTIONS = $(SYMBOLIZER)
sanitize: sanitize-build
	$(CTEST) build/sanitize -L short

# These checks guard every use of a pointer, which makes the build much slower. AddressSanitizer
# reports most of the same bugs, and `make check-compilers` has all checks.
sanitize-build: build/.system-clang
	CXX=clang++-19 $(CONFIGURE_SANITIZED) -B build/sanitize -DPABAL_SANITIZE=ON \
	    -DPABAL_SANITIZE_EXCEPT=null,alignment,vptr,object-size,function
	cmake --build build/sanitize -j $(JOBS) --target tests/all pabal-sim

check-all: demo lint wheel test-all sanitize check-seeds check-wheels check-databases check-aarch64 \
    check-exhaustive check-macos check-compilers check-faults check-shop check-reports check-bare \
    check-buckets check-image check-engines check-passage check-kubernetes check-newest \
    check-oldest check-pytest check-races check-threads check-kerberos check-releases check-places \
    check-procedures

check-exhaustive: databases $(VENV)/.test build/.tests
	$(CTEST) build/release -L exhaustive
	$(PYTEST) --suite=all -m exhaustive

# The search for faults, on all planted bugs and their corrections. Its rounds mostly wait.
check-faults: $(VENV)/.test $(VENV)/.installed
	PABAL_ALL_BUGS=1 $(PYTEST_WITH_EXHAUSTIVE) -n 4 --dist load tests/python/cluster/faults/planted_test.py

# A shop that moves between two linked clusters under random faults.
check-shop: $(VENV)/.test $(VENV)/.installed
	PYTHONPATH=tests $(BIN)/python -m python.admin.links.shop --minutes $(MINUTES)

# Real servers under delays that widen their races, for a round of about a minute after another.
check-races: export PABAL_SEED := $(or $(PABAL_SEED),$(strip $(shell od -An -N4 -tu4 /dev/urandom)))
check-races: $(VENV)/.test $(VENV)/.installed
	PABAL_RACE_ROUNDS=$(MINUTES) $(PYTEST) -n 0 -x tests/system/chaos/races_test.py

# Random reports over each kind of database, against their SQL.
check-reports: databases $(VENV)/.test $(VENV)/.installed
	for server in sqlite postgres mariadb; do $(SEEDED) $$server --reports || exit 1; done

# The tests that take their seed from PABAL_SEED, with a new one unless it is set.
check-seeds: export PABAL_SEED := $(or $(PABAL_SEED),$(strip $(shell od -An -N4 -tu4 /dev/urandom)))
check-seeds: $(VENV)/.test build/.tests
	@echo "To repeat this run: make check-seeds PABAL_SEED=$$PABAL_SEED"
	$(CTEST) build/release -L seeded
	$(PYTEST_WITH_EXHAUSTIVE) $$(grep -rl --include='*_test.py' '^from support.seed import SEED' tests)

# Each compiler, under the sanitizers above and under ThreadSanitizer. A simulation has one thread,
# so the short ones are enough for the latter.
check-compilers: export TSAN_OPTIONS = suppressions=$(CURDIR)/tests/thread_sanitizer.txt $(SYMBOLIZER)
check-compilers: build/.system-clang
	for compiler in g++ clang++-19; do \
	    $(call CHECK_WITH,$$compiler,PABAL_SANITIZE) -LE exhaustive && \
	    $(call CHECK_WITH,$$compiler,PABAL_THREAD_SANITIZE) -L short || exit 1; \
	done

# Calls from several threads, with the extension under each of two sanitizers. Python is not built
# with them, so their libraries are preloaded. Without optimization, the builds take half as long.
SANITIZER_LIBRARIES = $(shell clang++-19 -print-resource-dir)/lib/linux
check-threads: export ASAN_OPTIONS = detect_leaks=0 $(SYMBOLIZER)
# The detector of deadlocks aborts when a thread holds more than 64 locks.
check-threads: export TSAN_OPTIONS = halt_on_error=1 detect_deadlocks=0 \
    suppressions=$(CURDIR)/tests/thread_sanitizer.txt $(SYMBOLIZER)
check-threads: check-threads-asan check-threads-tsan

# The package reads its version from the installed one.
check-threads-%: build/threads-%/package $(PRODUCT)
	PYTHONPATH=$< LD_PRELOAD=$(SANITIZER_LIBRARIES)/libclang_rt.$*-$(shell uname -m).so \
	    $(BIN)/python tests/python/cluster/random_calls.py --minutes $(MINUTES) $(if $(PABAL_SEED),--seed $(PABAL_SEED))

build/threads-asan/package: SANITIZER = address
build/threads-tsan/package: SANITIZER = thread
build/threads-asan/package build/threads-tsan/package: build/.system-clang $(VENV)/.test $(SOURCES)
	CXX=clang++-19 LDFLAGS="-shared-libsan -Wl,-rpath,$(SANITIZER_LIBRARIES)" \
	    cmake -S . -B $(@D) -G Ninja -DCMAKE_BUILD_TYPE=Debug \
	    -DCMAKE_CXX_FLAGS_DEBUG="-g1 -fsanitize=$(SANITIZER)" \
	    -DPABAL_PYTHON=ON -DPABAL_SIMULATOR=OFF -DPABAL_TESTS=OFF -DPABAL_WARNINGS=OFF \
	    -DPython3_EXECUTABLE=$(abspath $(BIN))/python -Dpybind11_DIR=$$($(BIN)/python -m pybind11 --cmakedir)
	cmake --build $(@D) -j $(JOBS)
	rm -rf $@ && mkdir $@ && cp -r python/pabal $@
	cmake --install $(@D) --component python --prefix $(abspath $@)

# `make test` with the newest Python, compiler and libraries that conda-forge has together. Its
# Python may need an older OpenSSL, so the code that calls OpenSSL is also compiled against version 4.
check-newest: export PATH := $(NEWEST)/conda/bin:$(PATH)
check-newest: $(NEWEST)/.created $(SERVERS)/openssl-4
	@micromamba list --prefix $(NEWEST)/conda '^(python|gxx|openssl|rocksdb)$$'
	$(MAKE) test PYTHON=$(NEWEST)/conda/bin/python CXX=$(NEWEST)/conda/bin/g++ \
	    VENV=$(NEWEST)/venv BUILD=$(NEWEST)/release PABAL_BUILD=$(NEWEST)/release
	printf '#include "%s"\n' cpp/security/*.cc cpp/os/tls_session.cc | \
	    g++ -std=c++20 -fsyntax-only -DOPENSSL_NO_DEPRECATED -I $(SERVERS)/openssl-4/include \
	    -I cpp -I $(NEWEST)/release/generated -x c++ -

check-wheels: micromamba wheels
	$(BIN)/python cmake/check_wheels.py $(PYTHONS)
	$(BIN)/python cmake/check_wheels.py git

check-image: wheel image-libraries
	sh cmake/system_packages.sh --packages debootstrap buildah iproute2
	sh cmake/check_image.sh

# The connectors on newer servers than Debian's: their tests, and then random statements.
check-databases: export PABAL_POSTGRES_BIN = $(SERVERS)/postgresql-18/bin
check-databases: $(addprefix $(SERVERS)/,postgresql-18 mysql-server-8.4 mysql-server-9) \
    $(VENV)/.test $(VENV)/.installed
	$(PYTEST_WITH_EXHAUSTIVE) tests/python/connect -k "postgres and not mariadb and not mysql"
	$(SEEDED) postgres
	for version in 8.4 9; do \
	    export PABAL_MYSQL_BIN=$(SERVERS)/mysql-server-$$version/bin && \
	    $(PYTEST_WITH_EXHAUSTIVE) tests/python/connect -k "mariadb or mysql" && \
	    $(SEEDED) mysql || exit 1; \
	done

# Backups in an S3 server that checks signatures.
check-buckets: $(SERVERS)/seaweedfs-4 $(VENV)/.test $(VENV)/.installed
	PABAL_WEED=$(SERVERS)/seaweedfs-4/bin/weed $(PYTEST_WITH_EXHAUSTIVE) tests/python/admin/backups/bucket_test.py

# The jobs of docs/guides/spark-and-flink.md, while brokers are killed.
check-engines: $(SPARK) $(VENV)/.test-short $(PRODUCT)
	PABAL_SPARK_HOME=$(CURDIR)/$(SPARK)/pyspark $(PYTEST_WITH_EXHAUSTIVE) -n 0 tests/system/ecosystem/engines_test.py

# Clusters of each release of Kafka that pabal replaces, one node at a time and back. Then the
# tests that start servers, with a dry run before each start that must predict its outcome.
check-passage: kerberos $(VENV)/.test $(VENV)/.installed
	PABAL_PASSAGE=1 $(PYTEST_WITH_EXHAUSTIVE) -n 0 tests/system/passage
	$(PYTEST) -p support.dry_run tests/system/broker tests/system/security tests/system/upgrade tests/python/cli

# The guides' procedures for servers, on hosts that are namespaces. After each, every server is killed.
check-procedures: $(VENV)/.test $(VENV)/.installed
	$(PYTEST_WITH_EXHAUSTIVE) -n 0 tests/system/security/procedures_test.py

# A real broker of each release that `like_kafka` imitates, beside the table and the imitations.
check-releases: $(VENV)/.test $(VENV)/.installed
	PABAL_RELEASES=1 $(PYTEST_WITH_EXHAUSTIVE) -n 0 tests/system/conformance/older_releases_test.py \
	    tests/system/conformance/release_rules_test.py

# Logins with a real KDC, between pabal, Kafka, its Java client and librdkafka.
check-kerberos: $(VENV)/.test $(VENV)/.installed
	sh cmake/system_packages.sh --packages $(KERBEROS) faketime kcat libsasl2-modules-gssapi-mit
	$(PYTEST_WITH_EXHAUSTIVE) tests/system/security/kerberos

# The manifest, on the control planes of the oldest and the newest version that it names.
KUBERNETES_VERSIONS = 1.29 1.34
KUBERNETES_PROGRAMS = $(foreach version,$(KUBERNETES_VERSIONS),kubernetes-server-$(version) \
    kubernetes-client-$(version))
check-kubernetes: $(addprefix $(SERVERS)/,$(KUBERNETES_PROGRAMS) etcd-3) $(VENV)/.test $(VENV)/.installed
	for version in $(KUBERNETES_VERSIONS); do \
	    PABAL_KUBERNETES_PATH=$$(printf '$(SERVERS)/%s/bin:' kubernetes-server-$$version \
	        kubernetes-client-$$version etcd-3) \
	    $(PYTEST_WITH_EXHAUSTIVE) -n 0 tests/system/chaos/kubernetes_test.py || exit 1; \
	done

# The lowest versions that the extras of pyproject.toml allow, with the pabal that is installed.
check-oldest: databases $(VENV)/.test $(VENV)/.installed
	$(BIN)/python .ci/oldest.py -- $(PYTEST)
	PYTHONPATH=build/oldest/packages $(BIN)/pabal demo

# The plugin with each major version of pytest, beside other plugins. Pytest 8.2 changed test classes.
PYTEST_VERSIONS = 6.2.5 7.0.0 8.1.2 8.4.2 9.2.0
check-pytest: $(addprefix build/pytest-,$(PYTEST_VERSIONS)) $(VENV)/.test $(VENV)/.installed
	for version in $(PYTEST_VERSIONS); do \
	    PABAL_PYTEST=$(CURDIR)/build/pytest-$$version \
	    $(PYTEST_WITH_EXHAUSTIVE) -n 0 tests/python/testing/versions_test.py || exit 1; \
	done

build/pytest-%: | $(VENV)/.test
	$(BIN)/pip install --quiet --no-compile --no-warn-conflicts --target $@ pytest==$* \
	    allure-pytest hypothesis pytest-django pytest-timeout pytest-xdist || { rm -rf $@; exit 1; }

# The main uses under gVisor, on overlayfs and without a home. A place that is missing fails it.
check-places: runsc $(VENV)/.test-short $(PRODUCT)
	PABAL_ALL_PLACES=1 $(PYTEST) tests/system/places

# One C++ test starts its own program again, which a process under qemu cannot do.
check-aarch64: export GTEST_FILTER = -RocksStoreTest.a_killed_process_leaves_a_prefix_of_each_kind
check-aarch64: build/.system-aarch64 $(VENV)/.created
	$(CONFIGURE) -B build/aarch64 --toolchain cmake/aarch64.cmake
	cmake --build build/aarch64 -j $(JOBS)
	$(CTEST) build/aarch64 -L short
	CMAKE_BUILD_PARALLEL_LEVEL=$(JOBS) sh cmake/check_aarch64.sh

check-macos: $(VENV)/.cross $(VENV)/.installed
	$(BIN)/python cmake/check_macos.py build/release --jobs $(JOBS)

# The README's two commands and `make test-all`, on minimal systems of Debian 12 and 13.
check-bare:
	sh cmake/system_packages.sh --packages debootstrap
	sh cmake/check_bare_system.sh bookworm
	sh cmake/check_bare_system.sh trixie

# Both write build/performance.md. The first takes hours, the second about ten minutes.
# `make bench-summary` writes docs/reference/performance.md and its picture, in up to two hours.
bench: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks $(BENCH_FLAGS)

bench-short: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks --short $(BENCH_FLAGS)

bench-summary: $(VENV)/.test $(VENV)/.installed
	$(BIN)/python -m benchmarks summary --page docs/reference/performance.md $(BENCH_FLAGS)

clean:
	rm -rf build dist $(VENV)

build/.system: cmake/system_packages.sh cmake/packages.txt
	sh cmake/system_packages.sh core python
	@sh cmake/system_packages.sh --packages ccache 2>/dev/null || \
	    echo "pabal: going on without a compiler cache" >&2
	mkdir -p build && touch $@

build/.system-all: PACKAGES = simulator tests benchmarks
build/.system-clang: PACKAGES = --packages clang-19 libclang-rt-19-dev
build/.system-lint: PACKAGES = --packages clang-19 clang-format-19 clang-tidy-19 node-typescript
build/.system-clang build/.system-lint: build/.system-all
build/.system-all build/.system-clang build/.system-lint: build/.system
	sh cmake/system_packages.sh $(PACKAGES)
	touch $@

build/.system-aarch64: build/.system cmake/aarch64_libraries.sh
	sh cmake/system_packages.sh --packages g++-aarch64-linux-gnu qemu-user
	sh cmake/aarch64_libraries.sh build/aarch64-root
	touch $@

# The tests of connectors start these servers themselves, and are skipped if they are missing.
databases: build/.system
	@sh cmake/system_packages.sh --packages $(DATABASES) || \
	    echo "pabal: going on; the tests that need PostgreSQL or MariaDB will be SKIPPED" >&2

browser: build/.system
	@sh cmake/system_packages.sh --packages chromium || \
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

# The folder's name is that of a package of conda-forge, followed by its version.
$(SERVERS)/%: | micromamba
	$(CONDA_CREATE) --prefix $@ $$(echo $* | sed 's/-\([0-9.]*\)$$/=\1/') || { rm -rf $@; exit 1; }

$(NEWEST)/.created: environment.yml | micromamba
	rm -rf $(NEWEST)
	$(CONDA_CREATE) --prefix $(NEWEST)/conda --file environment.yml
	touch $@

build/pyspark-%: | $(VENV)/.created
	$(BIN)/pip install --quiet --no-compile --target $@ pyspark==$* || { rm -rf $@; exit 1; }

$(VENV)/.created: build/.system
	@echo "Creating the Python environment $(VENV)"
	@$(PYTHON) -m venv $(VENV)
	@$(BIN)/pip install --quiet --upgrade pip "scikit-build-core>=0.11" "pybind11>=2.13" \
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
