# SPDX-License-Identifier: GPL-2.0-or-later
"""Sphinx's settings for the manual's site. The README is its first page, and docs/guide.md defines its navigation."""

import posixpath
import re
import tomllib
from pathlib import Path

from sphinx.application import Sphinx

REPOSITORY = Path(__file__).resolve().parents[2]

project = "Heartbeat"
release = tomllib.loads((REPOSITORY / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"]
extensions = ["myst_parser"]
root_doc = "README"
include_patterns = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "docs/**.md"]
exclude_patterns = [".*", "build", "dist", "ha", "tests"]  # Sphinx would walk through them otherwise.
myst_heading_anchors = 4
smartquotes = False  # It would turn the two hyphens of an option into a dash.
# The language of a block can be the name of a file, such as ha.cf. Such a block is shown without colours.
suppress_warnings = ["misc.highlighting_failure"]

html_theme = "furo"
html_title = f"{project} {release}"
html_copy_source = False
html_show_copyright = False
html_use_index = False
html_show_search_summary = False  # A summary is fetched from its page, which a browser refuses for a local file.


def navigation(guide: str) -> str:
    """Return one hidden table of contents for each section of docs/guide.md, with the pages that it links to."""
    trees = ["All pages <docs/guide>"]
    for section in guide.split("\n## ")[1:]:
        links = re.findall(r"\[([^]]+)\]\(([^)]+)\.md\)", section)
        entries = [f"{title} <{posixpath.normpath(f'docs/{page}')}>" for title, page in links]
        trees.append("\n".join([f":caption: {section.splitlines()[0]}", *entries]))
    return "".join(f"\n```{{toctree}}\n:hidden:\n{tree}\n```\n" for tree in trees)


def add_navigation(_app: Sphinx, page: str, source: list[str]) -> None:
    if page == root_doc:
        source[0] += navigation((REPOSITORY / "docs/guide.md").read_text(encoding="utf-8"))


def setup(app: Sphinx) -> None:
    app.connect("source-read", add_navigation)
