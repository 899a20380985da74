PYTHON ?= python3
VENV   := .venv
BIN    := $(VENV)/bin
STAMP  := $(VENV)/.installed
FAST   := $(VENV)/.compiled
DEV    := $(VENV)/.developed
PIP    := $(BIN)/python -m pip --disable-pip-version-check

.PHONY: help up interpreted install develop check test lint man reference dist bench soak clean

help:
	@echo "make up        install, start a local broker, produce and consume a record"
	@echo "make lint      check style, types and import layers"
	@echo "make check     lint, and run the tests that start no broker (needs no compiler or system package)"
	@echo "make test      lint, and run the whole test suite"
	@echo "make dist      build a self-contained executable, a wheel and a .deb in dist/"
	@echo "make man       regenerate man/ from the command tree"
	@echo "make reference regenerate docs/reference/ and the console's types from the code"
	@echo "make bench     benchmark against Apache Kafka and kcat; ARGS=--help lists the benchmarks"
	@echo "make soak      run the long tests that make test skips"
	@echo "make clean     delete the environment and everything built"

up:
	@$(PYTHON) tools/up.py

$(STAMP): pyproject.toml setup.py
	@test -x $(BIN)/python || $(PYTHON) -m venv $(VENV)
	@RPK_NO_COMPILE=1 PYTHONWARNINGS=ignore $(PIP) install --quiet --config-settings editable_mode=compat --editable .
	@env -u PYTHONDONTWRITEBYTECODE $(BIN)/python -m compileall -q engine rpk
	@touch $@

# The hot-path modules are compiled if a C compiler is available (setup.py), and again when one of them changes.
# This is a separate step so that a broker can already run interpreted.
HOT    := $(shell find engine -name '*.pxd')

$(FAST): $(STAMP) $(HOT) $(HOT:.pxd=.py)
	$(if $(findstring s,$(firstword -$(MAKEFLAGS))),,@echo "Installing, and compiling the broker if a C compiler is available (takes a few minutes).")
	@PYTHONWARNINGS=ignore $(PIP) install --quiet --no-deps --config-settings editable_mode=compat --editable .
	@touch $@

$(DEV): $(STAMP)
	@$(PIP) install --quiet --upgrade "pip>=25.1"
	@$(PIP) install --quiet --group dev
	@touch $@

interpreted: $(STAMP)

install: $(FAST)

develop: $(FAST) $(DEV)

lint: $(DEV)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/lint-imports
	$(BIN)/lint-imports tools/import_circles.toml
	$(BIN)/python tools/unused.py
	$(BIN)/python tools/maps.py

check: lint
	CI= $(BIN)/python -m pytest -n auto --dist loadgroup --no-broker --hypothesis-profile check \
		-m "not (soak or interop or chaos or root)" -q -rfE

test: $(FAST) $(DEV)
	@tests/support/install-peers.sh & $(MAKE) --no-print-directory lint; status=$$?; wait; exit $$status
	$(BIN)/python -m pytest -n 3 --dist loadgroup --maxfail 20

dist: develop
	@$(BIN)/python -m tools.one_file $(EXTRAS)

man: $(STAMP)
	@$(BIN)/python tools/man.py

reference: $(STAMP)
	@$(BIN)/python tools/reference.py
	@$(BIN)/python tools/console_types.py

clean:
	rm -rf $(VENV) build dist *.egg-info
	find engine rpk -name '*.so' -delete -o -name '*.c' -delete

bench: develop
	@tests/support/install-peers.sh debootstrap systemd-container openssh-client xfsprogs
	$(BIN)/python -m benchmarks $(ARGS)

RPK_SEED_SOAK := $(or $(RPK_SEED),$(shell od -An -N3 -tu4 /dev/urandom | tr -d ' '))

soak: export RPK_SEED = $(RPK_SEED_SOAK)
soak: develop
	@echo "replay with: make soak RPK_SEED=$(RPK_SEED)"
	@tests/support/install-peers.sh debootstrap systemd-container openssh-client jq xfsprogs qemu-system-x86 mmdebstrap e2fsprogs \
		buildah containerd runc containernetworking-plugins catatonit dnsmasq-base
	$(BIN)/python -m pytest -m soak -p no:randomly
	$(BIN)/python -m pytest -m "hypothesis and not soak" --hypothesis-profile soak --hypothesis-seed $(RPK_SEED) --timeout 3600 -n 2
