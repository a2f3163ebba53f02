# SPDX-License-Identifier: GPL-2.0-or-later
# make demo    a three-node cluster on this machine, without root
# make check   the linters and the unit tests
# make test    those, the simulated clusters and real processes
# make help    the rest

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
READY := $(VENV)/.ready
PARALLEL := $(BIN)/python -m pytest -n auto --dist worksteal
# Without root, the nodes' heartbeats have no real-time priority and tolerate less load.
BY_FILE := $(BIN)/python -m pytest -n $(if $(filter 0,$(shell id -u)),3,2) --dist loadfile
UNIT := tests/architecture tests/unit
# These have a simulated clock, so no load can make them fail.
SIMULATED := tests/sim tests/scenarios
IN_PROCESS := $(SIMULATED) $(UNIT) tests/property tests/fuzz tests/conformance
QUICK := -m 'not heavy and not release'
HEAVY := -m 'heavy and not release'
GATE := -m 'not release'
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
.PHONY: help setup demo docs lint lint-scripts check test test-simulated test-long test-peers test-machines test-twins test-extra twins record-twins release-check minimum sim lab shells bench benchmarks conformance compiled fuzz chaos lock deb rpm srpm install uninstall clean

# A line that begins with "##" is printed as it stands, and a target with its description.
help:
	@sed -n -e 's/^\([a-z-]*\):[^#]*## /  make \1\t/p' -e 's/^## \{0,1\}//p' $(MAKEFILE_LIST) | expand -t 23

## To test a change. Each command contains the one before:

check: lint ## the linters and the unit tests
	$(PARALLEL) $(QUICK) $(UNIT)

test: lint ## also a sample of the scenarios, short searches and real processes, without root
	$(PARALLEL) $(QUICK) $(IN_PROCESS)
	$(BY_FILE) $(QUICK) tests/real

##   .ci/run	the gate: also all scenarios, the manual and, as root, a story for each subject on hosts with systemd
##
## Before a release:

release-check: ## as root: all that .ci/run leaves out and has not passed yet (hours): make release-check ONLY='guests twins'
	@unset ONLY MAKEFLAGS && .ci/release $(ONLY)

##
## To try, build and install:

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

lock: ## raise the bundled libraries in init/libraries to their newest versions: make lock ONLY=cryptography
	@PYTHON='$(PYTHON)' sh init/libraries/refresh $(ONLY)

deb: ## build a Debian package in dist/, with its Python dependencies inside
	@PYTHON='$(DEB_PYTHON)' COMPILED='$(COMPILED)' sh init/deb/build '$(DIST)'

rpm: ## on RHEL or SLES: build such a package in dist/, and its source rpm
	@RPM_PYTHON='$(RPM_PYTHON)' COMPILED='$(COMPILED)' sh init/rpm/build '$(DIST)'

srpm: ## only the source rpm, which holds the Python dependencies and builds without a network
	@RPM_PYTHON='$(RPM_PYTHON)' COMPILED='$(COMPILED)' sh init/rpm/build --source '$(DIST)'

install: ## as root: the program into PREFIX/lib/ha, ha and rmd into PREFIX/sbin, units, init script and manual
	@PYTHON='$(PYTHON)' PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' COMPILED='$(COMPILED)' sh init/install

uninstall: ## as root: remove the installation and restore the files that it replaced; configuration and state stay
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' sh init/uninstall

clean: ## remove the virtual environment and the tools' caches
	rm -rf $(VENV) build dist *.egg-info .mypy_cache .ruff_cache .pytest_cache .hypothesis .cache/site-tools .ci/eslint/node_modules

##
## Parts of the gate:

lint: setup ## ruff on all code, mypy on ha/, and the import contracts
	$(BIN)/ruff check .
	$(BIN)/ruff format --check --quiet .
	$(BIN)/mypy
	$(BIN)/lint-imports --no-cache

lint-scripts: ## ShellCheck on shell scripts and ESLint on the console, for the files added since release 0.2.0
	@.ci/lint-scripts

test-simulated: setup ## the other scenarios, and the simulator's seeds that have found bugs
	$(PARALLEL) $(HEAVY) $(SIMULATED)

test-long: setup ## the other heavy tests that run in one process, such as Pacemaker's scheduler cases
	$(PARALLEL) $(HEAVY) $(filter-out $(SIMULATED),$(IN_PROCESS))

test-extra: setup ## with real processes: the manual's examples, an upgrade, secrets, and a test for each adapter
	$(BY_FILE) $(HEAVY) tests/real

test-peers: setup ## as root: stories with Debian's corosync, systemd, pacemaker-remoted, pcs and Chromium
	$(BY_FILE) $(GATE) tests/peers

test-machines: setup ## as root: a cluster's life on hosts with systemd, from the package: HA_DEBIAN=13 for Debian 13
	$(BIN)/python -m tests.lab.machines.images
	$(BIN)/python -m pytest -n 3 --dist worksteal $(GATE) tests/machines

test-twins: setup ## as root: a sample of the scenarios whose outcome under Pacemaker is recorded
	$(BIN)/python -m pytest -n 4 --dist worksteal $(GATE) tests/twins

##
## Longer runs and measurements:

lab: setup ## as root: all of tests/peers, of which the gate runs only a few
	$(BIN)/python -m pytest tests/peers

shells: setup ## as root: all tests of crmsh and pcs, and those in QEMU guests
	$(BIN)/python -m pytest tests/peers/compatibility tests/guests

twins: setup ## as root: all twin scenarios, on both cluster layers: make twins ONLY='fencing/*'
	$(BIN)/python -m tests.twins play $(if $(ONLY),'$(ONLY)')

record-twins: setup ## as root: play them on the installed Pacemaker, and store its outcomes: make record-twins ONLY='fencing/*'
	$(BIN)/python -m tests.twins record $(if $(ONLY),'$(ONLY)')

minimum: ## the unit tests and scenarios with the oldest version of each package that pyproject.toml allows
	@PYTHON='$(PYTHON)' .ci/minimum

sim: setup ## a swarm of simulated clusters: make sim SEEDS=5000; with operators during the faults: FIRST=15000000
	$(BIN)/python -m ha.sim swarm --seeds $(FIRST)..$$(($(FIRST) + $(SEEDS) - 1)) --jobs 2

bench: setup ## print the figures of the benchmarks that need no lab
	$(BIN)/python -m tests.bench

benchmarks: setup ## as root: measure beside other products and write docs/benchmarks.md (an hour): make benchmarks ONLY=idle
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

chaos: setup ## random faults and mistakes: lab hosts with fencing (as root), else a playground: make chaos MINUTES=30
	@if [ "$$(id -u)" = 0 ]; then half=$$($(BIN)/python -c 'print($(MINUTES) / 2)') && \
	$(BIN)/python -m tests.real.programs.lab_chaos --minutes $$half --layer both && \
	$(BIN)/python -m tests.real.programs.used_host_chaos --minutes $$half --layer both; \
	else $(BIN)/python -m tests.real.programs.chaos --minutes $(MINUTES); fi

