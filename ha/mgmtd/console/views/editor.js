// SPDX-License-Identifier: GPL-2.0-or-later
// A plain text editor with line numbers, in which lines can be marked as wrong.

import { fill, h } from "../dom.js";

export class Editor {
  #marked = new Set();
  #lineCount = 0;

  constructor(label, { readOnly, oninput }) {
    this.gutter = h("pre", { class: "gutter", "aria-hidden": "true" });
    this.area = h("textarea", {
      "aria-label": label, readonly: readOnly, wrap: "off", spellcheck: "false", autocapitalize: "off", autocomplete: "off",
      onscroll: () => (this.gutter.scrollTop = this.area.scrollTop),
      oninput: () => {
        // Marks would point at the wrong lines once lines are added or removed.
        if (this.text.split("\n").length !== this.#lineCount) this.mark([]);
        oninput();
      },
    });
    this.element = h("div", { class: "editor" }, this.gutter, this.area);
  }

  get text() {
    return this.area.value;
  }

  set text(text) {
    this.area.value = text;
    this.mark([]);
  }

  /** Mark these lines, counted from 1, and no others. */
  mark(lines) {
    this.#marked = new Set(lines);
    this.#lineCount = this.text.split("\n").length;
    const numbers = Array.from({ length: this.#lineCount }, (_, index) =>
      (this.#marked.has(index + 1) ? h("mark", null, `✕ ${index + 1}\n`) : `${index + 1}\n`));
    fill(this.gutter, numbers);
    this.gutter.normalize();
    this.gutter.scrollTop = this.area.scrollTop;
    this.area.ariaInvalid = String(lines.length > 0);
  }

  /** Put the cursor on a line's first word, and scroll there. A selection would be lost to the next key press. */
  goTo(line) {
    const lines = this.text.split("\n");
    const start = lines.slice(0, line - 1).reduce((sum, each) => sum + each.length + 1, 0);
    const position = start + Math.max(0, lines[line - 1]?.search(/\S/) ?? 0);
    this.area.focus();
    this.area.setSelectionRange(position, position);
    this.area.scrollTop = (line - 1) * parseFloat(getComputedStyle(this.area).lineHeight) - this.area.clientHeight / 3;
  }
}
