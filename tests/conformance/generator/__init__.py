# SPDX-License-Identifier: GPL-2.0-or-later
"""Generates CIBs for comparing schedulers and for benchmarks. The same seed and options give the same bytes.

    python -m tests.conformance.generator random --seed 7 --nodes 5 --resources 20 --features all
    python -m tests.conformance.generator scale --size 16x500 --scenario node-down -o big.xml
    python -m tests.conformance.generator record --simulate crm_simulate --count 200 --evolve 2 -o DIR

`record` keeps the CIBs that the reference handles cleanly, and writes a folder of cases for `make conformance`.
"""
