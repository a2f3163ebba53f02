# SPDX-License-Identifier: GPL-2.0-or-later
import runpy

if __name__ == "__main__":
    runpy.run_module("ha.playground.node", run_name="__main__")
