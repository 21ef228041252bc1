# The checks that are too long for every change, or that need more than it does. The Makefile
# includes this file.

PYTEST_WITH_EXHAUSTIVE = $(PYTEST) -m ""
SERVERS = $(CURDIR)/build/servers
NEWEST = $(CURDIR)/build/newest
CONDA_CREATE = micromamba create --yes --quiet --override-channels --channel conda-forge
SPARK = build/pyspark-4.3.0
MINUTES ?= 10
SEEDED = PYTHONPATH=tests $(BIN)/python -m python.connect.seeded --minutes $(MINUTES)
CHECK_WITH = CXX=$(1) $(CONFIGURE_SANITIZED) -B build/$(1)-$(2) -D$(2)=ON && \
    cmake --build build/$(1)-$(2) -j $(JOBS) && $(CTEST) build/$(1)-$(2)

.PHONY: check-aarch64 check-all check-bare check-buckets check-compilers check-databases \
    check-engines check-exhaustive check-faults check-image check-kerberos check-kubernetes \
    check-macos check-newest check-oldest check-passage check-places check-power check-procedures \
    check-pytest check-races check-releases check-reports check-seeds check-shop check-threads \
    check-wheels

check-all: demo lint wheel test-all sanitize check-seeds check-wheels check-databases check-aarch64 \
    check-exhaustive check-macos check-compilers check-faults check-shop check-reports check-bare \
    check-buckets check-image check-engines check-passage check-kubernetes check-newest \
    check-oldest check-pytest check-races check-threads check-kerberos check-releases check-places \
    check-power check-procedures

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

# Losses of power under a lone server, on loop devices. With its own namespace, the run leaves no
# mount behind, even if it is killed.
check-power: export PABAL_SEED := $(or $(PABAL_SEED),$(strip $(shell od -An -N4 -tu4 /dev/urandom)))
check-power: $(VENV)/.test-short $(PRODUCT)
	PABAL_POWER=1 unshare --mount $(PYTEST_WITH_EXHAUSTIVE) -n 0 -rP tests/system/chaos/power_test.py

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
check-compilers: export ASAN_OPTIONS = $(SYMBOLIZER)
check-compilers: export TSAN_OPTIONS = suppressions=$(CURDIR)/tests/thread_sanitizer.txt $(SYMBOLIZER)
check-compilers: build/.system-clang
	for compiler in g++ clang++-22; do \
	    $(call CHECK_WITH,$$compiler,PABAL_SANITIZE) -LE exhaustive && \
	    $(call CHECK_WITH,$$compiler,PABAL_THREAD_SANITIZE) -L short || exit 1; \
	done

# Calls from several threads, with the extension under each of two sanitizers. Python is not built
# with them, so their libraries are preloaded. Without optimization, the builds take half as long.
SANITIZER_LIBRARIES = $(shell clang++-22 -print-resource-dir)/lib/linux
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
	CXX=clang++-22 LDFLAGS="-shared-libsan -Wl,-rpath,$(SANITIZER_LIBRARIES)" \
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
	    g++ -std=c++23 -fsyntax-only -DOPENSSL_NO_DEPRECATED -I $(SERVERS)/openssl-4/include \
	    -I cpp -I $(NEWEST)/release/generated -x c++ -

check-wheels: micromamba wheel
	$(BIN)/python cmake/check_wheels.py wheel git

check-image: micromamba wheel image-libraries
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

# The plugin with each major version of pytest, beside other plugins.
PYTEST_VERSIONS = 8.4.2 9.2.0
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

check-macos: $(VENV)/.cross $(VENV)/.installed
	$(BIN)/python cmake/check_macos.py build/release --jobs $(JOBS)

# The README's two commands and `make test-all`, on minimal systems of Debian 12 and 13.
check-bare: micromamba
	sh cmake/system_packages.sh --packages debootstrap
	sh cmake/check_bare_system.sh bookworm
	sh cmake/check_bare_system.sh trixie

build/.system-aarch64: build/.system-clang cmake/aarch64_libraries.sh | micromamba
	sh cmake/system_packages.sh --packages binutils-aarch64-linux-gnu qemu-user
	sh cmake/aarch64_libraries.sh build/aarch64-root
	touch $@

# The folder's name is that of a package of conda-forge, followed by its version.
$(SERVERS)/%: | micromamba
	$(CONDA_CREATE) --prefix $@ $$(echo $* | sed 's/-\([0-9.]*\)$$/=\1/') || { rm -rf $@; exit 1; }

$(NEWEST)/.created: environment.yml | micromamba
	rm -rf $(NEWEST)
	$(CONDA_CREATE) --prefix $(NEWEST)/conda --file environment.yml
	touch $@

build/pyspark-%: | $(VENV)/.created
	$(BIN)/pip install --quiet --no-compile --target $@ pyspark==$* || { rm -rf $@; exit 1; }
