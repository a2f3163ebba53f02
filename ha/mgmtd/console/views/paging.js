// SPDX-License-Identifier: GPL-2.0-or-later
// Show a long list one page at a time.

import { button } from "../components.js";
import { h } from "../dom.js";

export class Pager {
  page = 0;

  /** `noun` is the plural of what is listed. `redraw` is called when the user turns the page. */
  constructor(noun, size, redraw) {
    Object.assign(this, { noun, size, redraw });
  }

  /** Return the current page of `items`, which `controls` then describes. */
  slice(items) {
    this.total = items.length;
    this.lastPage = Math.max(0, Math.ceil(items.length / this.size) - 1);
    this.page = Math.min(this.page, this.lastPage);
    return items.slice(this.page * this.size, (this.page + 1) * this.size);
  }

  /** Turn to the page that has the item at `index`. */
  reveal(index) {
    this.page = Math.floor(index / this.size);
    this.redraw();
  }

  /** Return the buttons, or null for a single page. They are never disabled, which would drop the focus. */
  controls() {
    if (!this.lastPage) return null;
    const turn = (label, step, isAtEnd) => button(label, () => {
      this.page = Math.max(0, this.page + step);
      this.redraw();
    }, { kind: "small", "aria-disabled": String(isAtEnd), "aria-label": `${label} ${this.noun}` });
    const range = `${this.page * this.size + 1}–${Math.min(this.total, (this.page + 1) * this.size)}`;
    return h("div", { class: "row", "data-key": this.noun },
      turn("Previous", -1, this.page === 0), turn("Next", 1, this.page === this.lastPage),
      h("span", { class: "muted", role: "status" }, `${range} of ${this.total.toLocaleString("en")} ${this.noun}`));
  }
}
