# SPDX-License-Identifier: GPL-2.0-or-later
# make demo   a three-node cluster on this machine, without root
# make test   the test suite, in 10 to 15 minutes on two cores
# make help   the rest

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
READY := $(VENV)/.ready
PARALLEL := $(BIN)/python -m pytest -n auto --dist worksteal
# Without root, the nodes' heartbeats have no real-time priority and tolerate less load.
BY_FILE := $(BIN)/python -m pytest -n $(if $(filter 0,$(shell id -u)),3,2) --dist loadfile
IN_PROCESS := tests/sim tests/architecture tests/unit tests/property tests/fuzz tests/scenarios tests/conformance
SEEDS ?= 1000
FIRST ?= 1
EXAMPLES ?= 100000
PORT ?= 8377
CASES ?= $(HA_CASES)
MINUTES ?= 5
PREFIX ?= /usr/local
DEB_PYTHON ?= /usr/bin/python3
DIST ?= dist

.DEFAULT_GOAL := help
.PHONY: help setup demo docs lint lint-scripts check test test-long test-peers test-machines test-twins test-extra twins record-twins release-check minimum sim lab shells bench benchmarks conformance compiled fuzz chaos lock deb install uninstall clean

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):[^#]*## /  make \1\t/p' $(MAKEFILE_LIST) | expand -t 22

setup: $(READY) ## make .venv with every command in .venv/bin

$(READY): pyproject.toml .ci/setup
	@PYTHON='$(PYTHON)' VENV='$(VENV)' sh .ci/setup
	@touch $@

demo: setup ## run three nodes, a web page that survives the loss of its node
	@$(BIN)/ha playground demo --port $(PORT)

docs: ## build the manual as a site with navigation and search, in build/html; a broken link is an error
	@rm -rf build/html
	@PYTHON='$(PYTHON)' SITE_TOOLS=.cache/site-tools sh init/site/build build/html
	@echo "docs: open build/html/index.html"

lint: setup ## ruff on all code, mypy on ha/, and the import contracts
	$(BIN)/ruff check .
	$(BIN)/ruff format --check --quiet .
	$(BIN)/mypy
	$(BIN)/lint-imports --no-cache

lint-scripts: ## ShellCheck on shell scripts and ESLint on the console, for the files added since release 0.2.0
	@.ci/lint-scripts

check: lint ## the fast loop: lint, unit tests, scenarios (7 to 12 minutes)
	$(PARALLEL) -m 'not release' tests/architecture tests/unit tests/scenarios

test: setup ## unit tests, scenarios, short searches, and real processes for every subject (10 to 15 minutes)
	$(PARALLEL) -m 'not long' $(IN_PROCESS)
	$(BY_FILE) -m 'not long and not lab and not slow' tests/real

test-long: setup ## the long searches and more real-process tests
	$(PARALLEL) -m 'long and not release' $(IN_PROCESS)
	$(BY_FILE) -m 'long and not lab and not slow and not extra and not release' tests/real

# In the files' own order, the long tests of crmsh and pcs start first.
test-peers: setup ## as root: a core of the tests with the real corosync, pacemaker-remoted, booth, pcs and crmsh
	$(BY_FILE) --no-loadscope-reorder -m '(lab or slow) and not release' tests/real

test-machines: setup ## as root: a cluster's life on hosts with systemd, from the package, with fencing: HA_DEBIAN=13 for Debian 13
	$(BIN)/python -m tests.lab.machines.images
	$(BIN)/python -m pytest -n 3 --dist worksteal -m 'not extra and not release' tests/machines

test-twins: setup ## as root: a broad sample of the scenarios whose outcome under Pacemaker is recorded (under eight minutes)
	$(BIN)/python -m tests.twins gate

test-extra: setup ## most examples of the manual, the console's other tests and, as root, further tests on hosts with systemd
	$(BY_FILE) -m extra tests/real
	$(BIN)/python -m tests.lab.machines.images
	$(BIN)/python -m pytest -n 3 --dist worksteal -m extra tests/machines

twins: setup ## as root: all those scenarios, on both cluster layers: make twins ONLY='fencing/*'
	$(BIN)/python -m tests.twins play $(if $(ONLY),'$(ONLY)')

record-twins: setup ## as root: play them on the installed Pacemaker, and store its outcomes: make record-twins ONLY='fencing/*'
	$(BIN)/python -m tests.twins record $(if $(ONLY),'$(ONLY)')

release-check: ## as root, before a release: all that .ci/run leaves out (hours), or parts: make release-check ONLY='guests twins'
	@unset ONLY MAKEFLAGS && .ci/release $(ONLY)

minimum: ## the tests of `make check` with the oldest version of each package that pyproject.toml allows
	@PYTHON='$(PYTHON)' .ci/minimum

sim: setup ## a swarm of simulated clusters: make sim SEEDS=5000; with operators during the faults: FIRST=15000000
	$(BIN)/python -m ha.sim swarm --seeds $(FIRST)..$$(($(FIRST) + $(SEEDS) - 1)) --jobs 2

lab: setup ## as root: all real-process tests with the marker `lab`, which run on hosts in network namespaces
	$(BIN)/python -m pytest -m lab tests/real

shells: setup ## all real-process tests with the marker `slow`, such as those of crmsh, pcs and the QEMU guests
	$(BIN)/python -m pytest -m slow tests/real

bench: setup ## print the figures of the benchmarks that need no lab
	$(BIN)/python -m tests.bench

benchmarks: setup ## as root: measure beside Pacemaker and write docs/benchmarks.md (40 minutes): make benchmarks ONLY=idle
	@$(BIN)/python -m tests.bench.headline $(if $(ONLY),--only $(ONLY))

conformance: setup ## the scheduler against Pacemaker's cases: make conformance CASES=PACEMAKER_CHECKOUT
	@$(BIN)/python -m tests.conformance.run $(if $(CASES),"$(CASES)")

compiled: setup ## the same cases against the scheduler as machine code, built in build/compiled (minutes)
	rm -rf build
	COMPILED=1 $(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --target build/compiled .
	PYTHONSAFEPATH=1 PYTHONPATH=build/compiled:. $(MAKE) conformance

fuzz: setup ## malformed input for every parser, invalid requests for every core: make fuzz EXAMPLES=1000000
	$(BIN)/python -m tests.fuzz --examples $(EXAMPLES)
	$(BIN)/python -m tests.fuzz.programs

chaos: setup ## kill, freeze and partition nodes: lab hosts with fencing (as root), else a playground: make chaos MINUTES=30
	@if [ "$$(id -u)" = 0 ]; then $(BIN)/python -m tests.real.programs.lab_chaos --minutes $(MINUTES) --layer both; \
	else $(BIN)/python -m tests.real.programs.chaos --minutes $(MINUTES); fi

lock: ## raise the bundled libraries in init/libraries to their newest versions: make lock ONLY=cryptography
	@PYTHON='$(PYTHON)' sh init/libraries/refresh $(ONLY)

deb: ## build a Debian package in dist/, with its Python dependencies inside
	@PYTHON='$(DEB_PYTHON)' COMPILED='$(COMPILED)' sh init/deb/build '$(DIST)'

install: ## as root: the program into PREFIX/lib/ha, ha and rmd into PREFIX/sbin, units, init script and manual
	@PYTHON='$(PYTHON)' PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' COMPILED='$(COMPILED)' sh init/install

uninstall: ## as root: remove the installation and restore the files that it replaced; configuration and state stay
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' sh init/uninstall

clean: ## remove the virtual environment and the tools' caches
	rm -rf $(VENV) build dist *.egg-info .mypy_cache .ruff_cache .pytest_cache .hypothesis .cache/site-tools .ci/eslint/node_modules
