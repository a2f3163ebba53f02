# SPDX-License-Identifier: GPL-2.0-or-later
# Runs .ci/run on GitHub's runners. After a change to this file, check it with actionlint.
name: gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  without-root:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests take the earlier releases from the history.
          persist-credentials: false
      - run: .ci/run

  as-root:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # The lab creates namespaces, mounts and control groups.
      options: --privileged --init --shm-size 2g
      # The lab's overlays cannot be written on top of the container's own overlay.
      volumes:
        - /var/cache/ha-lab
        - /tmp
    steps:
      - run: apt-get update && apt-get install --yes ca-certificates curl git make procps python3
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
