# SPDX-License-Identifier: GPL-2.0-or-later
"""Generate man pages and shell completion from the commands' own parsers, for `ha docs` and `make install`.

content      each command's options and operands, from argparse or click
man_page     troff, see man(7)
completion   bash functions
overview     one Markdown page

argparse-manpage, click-man and shtab are not used, because pages from argparse and from click would look different.
"""
