VENV   := .venv
BIN    := $(VENV)/bin
CHOSEN := $(VENV)/.chosen
STAMP  := $(VENV)/.installed
BYTES  := $(VENV)/.bytecode
DEV    := $(VENV)/.developed
PACKER := $(VENV)/.dist-tools
CACHED := $(VENV)/.collected
# pip install of the locked versions, through uv if possible.
ADD    := $(BIN)/python tools/install.py
CHOOSE := VENV=$(VENV) sh tools/python.sh
LOCK   := requirements.lock
# The slowest comes first.
LINTS  := lint-types lint-unused lint-style lint-imports lint-macos
# Runs targets two at a time and prints the output of each in one piece, which the make of macOS cannot do.
PAIRED := --no-print-directory --jobs 2 $(if $(filter output-sync,$(.FEATURES)),--output-sync=target)

# With fractions of a second, where date has them.
NOW     = $(shell date +%s.%N | sed 's/\.[^0-9]*$$//')

# Without cached bytecode, every test process would compile its modules again.
unexport PYTHONDONTWRITEBYTECODE
# pyenv hides all its Pythons in a clone whose .python-version it lacks, so use the one that applies outside.
export PYENV_VERSION := $(or $(PYENV_VERSION),$(shell { pyenv version-name >/dev/null || { cd .. && pyenv version-name; }; } 2>/dev/null))

.PHONY: always help up deploy interpreted bytecode compiled dist-tools executable install develop peers check test integration lint $(LINTS) lock man reference wheel dist release publish bench soak soak-summary clean

help:
	@echo "make up        install, start a local broker, produce and consume a record"
	@echo "make deploy    deploy a tuned, secured cluster on HOSTS=a,b,c or HOSTS=localhost; ARGS=... for bootstrap"
	@echo "make lint      check style, types and import layers"
	@echo "make check     run a one-minute sample of the tests (needs no compiler or system package)"
	@echo "make test      lint, and run the unit and smoke tests (needs no root or compiler)"
	@echo "make integration  compile, install outside programs, and run the tests that need them"
	@echo "make wheel     build a compiled wheel for PYTHON in dist/"
	@echo "make dist      build a self-contained executable, a wheel and a .deb in dist/"
	@echo "make release   add the image, the Helm chart and checksums to dist/"
	@echo "make lock      update $(LOCK) to the newest allowed versions; PACKAGES=... updates only those"
	@echo "make man       regenerate man/ from the command tree"
	@echo "make reference regenerate docs/reference/ and the type declarations from the code"
	@echo "make bench     benchmark against Apache Kafka and kcat; ARGS=--help lists the benchmarks"
	@echo "make soak      run the long tests; PARTS=... selects some"
	@echo "make soak-summary  list the parts, and which passed at which commit"
	@echo "make clean     delete the environment and everything built"

up deploy: export STARTED := $(NOW)

up: $(CHOSEN)
	@$(BIN)/python tools/up.py

# HOSTS must be on the command line: a variable of that name in the environment may mean anything.
ifeq ($(and $(filter command,$(origin HOSTS)),$(strip $(HOSTS))),)
deploy:
	@echo "error: no hosts were given, so nothing was changed" >&2
	@echo "hint: make deploy HOSTS=a,b,c uses SSH; HOSTS=localhost tunes this host and installs a service" >&2; exit 2
else
deploy: $(CHOSEN)
	@$(BIN)/python tools/up.py --install-only >&2
	@$(BIN)/python -m tools.deploy $(ARGS)
endif

# Everything is installed again once this file is newer, which it is only in a new environment.
$(CHOSEN): always
	@$(CHOOSE) environment
	@test -e $@ || touch -r $(STAMP) $@ 2>/dev/null || touch $@

$(STAMP): $(CHOSEN) pyproject.toml setup.py $(LOCK)
	@RPK_NO_COMPILE=1 PYTHONWARNINGS=ignore $(ADD) --no-compile pip --config-settings editable_mode=compat --editable .
	@touch $@

# Bytecode is a separate step: the first record needs few modules, but sandboxed workers cannot write theirs.
# Some libraries ship files that do not compile.
$(BYTES): $(STAMP)
	@$(BIN)/python -m compileall -qq -j 0 $(VENV)/lib || true
	@touch $@

$(DEV): $(STAMP)
	@$(ADD) --compile --group dev
	@touch $@

$(PACKER): $(STAMP)
	@$(ADD) --group dist
	@touch $@

interpreted: $(STAMP)

bytecode: $(BYTES)
	@$(BIN)/python -m compileall -qq -j 0 engine rpk || true

compiled: $(STAMP)
	@$(BIN)/python -m tools.compilation --must-succeed

install: bytecode
	@$(BIN)/python -m tools.compilation

# In sequence, because both steps change the environment.
develop: $(DEV)
	@$(MAKE) --no-print-directory install

lint: $(DEV)
	@$(MAKE) $(PAIRED) $(LINTS)

lint-types: $(DEV)
	$(BIN)/mypy

lint-macos: $(DEV)
	$(BIN)/mypy --platform darwin --follow-imports silent --cache-dir .mypy_cache/darwin engine/base/platform.py rpk/system/platform.py

lint-unused: $(DEV)
	$(BIN)/python tools/unused.py

lint-style: $(DEV)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

lint-imports: $(DEV)
	$(BIN)/lint-imports --no-logo
	$(BIN)/lint-imports --no-logo tools/import_circles.toml


# One collection fills the caches of pytest and Hypothesis, which each worker would otherwise compute for itself.
# The test run that follows reports any collection error.
$(CACHED): $(DEV)
	@$(BIN)/python -m pytest --collect-only -qq >/dev/null 2>&1 || true
	@touch $@

peers: $(DEV)
	@tests/support/install-peers.sh

SAMPLE := tests/test_main_uses.py tests/rpk/tune/test_commands.py tests/rpk/tune/test_journal.py \
	tests/engine/wire/test_record_batch.py tests/engine/raft/test_paper.py tests/engine/storage/test_recovery_plan.py \
	tests/engine/storage/test_storage.py tests/simulation/test_recovery_schedules.py \
	tests/engine/coordinator/groups/test_consumer_groups.py

check: $(STAMP)
	@$(ADD) pytest pytest-timeout hypothesis aiokafka
	CI= $(BIN)/python -m pytest --hypothesis-profile check -q $(SAMPLE)

# There are more workers than cores, because tests also wait for timers and the disk.
PYTEST := $(BIN)/python -m pytest --maxfail 20

test: $(DEV)
	@$(MAKE) $(PAIRED) $(CACHED) $(LINTS)
	$(PYTEST) --tier test -n 4 --dist loadfile --hypothesis-profile check

integration: $(DEV)
	@$(MAKE) --no-print-directory --jobs 3 install peers $(CACHED)
	RPK_TEST_LOOP_GUARD=1 $(PYTEST) --tier integration -n 3 --dist loadgroup

wheel:
	@python=$$($(CHOOSE) print) && RPK_MUST_COMPILE=1 "$$python" tools/install.py --wheel

# The wheel reuses the checkout's compiled modules.
dist: compiled $(PACKER)
	@$(BIN)/python -m tools.one_file $(EXTRAS)

dist-tools: $(PACKER)

executable: $(PACKER)
	@$(BIN)/python -m tools.one_file --executable-only $(EXTRAS)

release: dist
	@$(BIN)/python -m tools.release

# A draft, so that a maintainer decides when it becomes public.
publish:
	gh release create "$${TAG:?name the tag with TAG=}" --draft --verify-tag --title "$$TAG" --notes "See docs/upgrading.md." $$(cut -c67- dist/SHA256SUMS | sed 's|^|dist/|') dist/SHA256SUMS

# One resolution for all platforms and supported Python versions. Versions that are not updated stay as they are.
lock:
	@test -x build/uv/bin/uv || { python=$$($(CHOOSE) print) && "$$python" -m venv build/uv && build/uv/bin/pip install --quiet --disable-pip-version-check uv; }
	build/uv/bin/uv pip compile --quiet pyproject.toml --universal --python-version 3.14 --all-extras --group dev --no-annotate \
		--custom-compile-command "make lock" --output-file $(LOCK) $(if $(PACKAGES),$(PACKAGES:%=--upgrade-package %),--upgrade)
	@for name in $(PACKAGES); do grep -qi "^$${name%%=*}==" $(LOCK) || { echo "error: $$name is not in $(LOCK); check its spelling there" >&2; exit 2; }; done

man: $(STAMP)
	@$(BIN)/python tools/man.py

reference: $(STAMP)
	@$(BIN)/python tools/reference.py
	@$(BIN)/python tools/console_types.py
	@$(BIN)/python tools/request_types.py

clean:
	rm -rf $(VENV) .rpk-python build dist *.egg-info
	find engine rpk -name '*.so' -delete -o -name '*.c' -delete -o -name '*.manifest' -delete

bench: develop
	@tests/support/install-peers.sh debootstrap systemd-container openssh-client xfsprogs nftables seaweedfs
	$(BIN)/python -m benchmarks $(ARGS)

soak: develop
	@$(BIN)/python -m tools.soak $(PARTS)

soak-summary: $(DEV)
	@$(BIN)/python -m tools.soak --summary
