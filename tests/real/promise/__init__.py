# SPDX-License-Identifier: GPL-2.0-or-later
"""The promise to programs: a call that worked with a release gives the same exit code and output with every later one.

One script of everyday calls runs on a playground. What a program could rely on in an answer is a set of *facts*, such
as `exit code 0` or `.nodes[].name: text`. Each release has its facts in recorded/, and the test requires all of them
of the working tree. So an addition passes, and a removal or a change fails. `python -m tests.real.promise` records
the releases, which is needed after a new release and after a change of the script.

commands.txt    the script's commands
commands        reads that file, and runs a command with or without a terminal
http_calls      the script's requests to mgmtd
python_calls    the script's calls of the Python API
facts           turns JSON, XML, YAML and metrics into facts
script          runs a part of the script with one release
recordings      stores and compares the facts
corrections     the accepted differences, each with its reason
"""
