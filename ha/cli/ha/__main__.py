# SPDX-License-Identifier: GPL-2.0-or-later
from ha.cli.ha.root_group import main

main(prog_name="ha")
