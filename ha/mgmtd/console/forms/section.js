// SPDX-License-Identifier: GPL-2.0-or-later
// One section of a form: its usual fields, the folded ones, and those that the user adds by name.
// A rarely needed section is folded as a whole. A folded field is still a part of the form, and keeps its value.

import { button, field as labelled } from "../components.js";
import { h, uniqueId } from "../dom.js";
import { Field } from "./field.js";

export class Section {
  /** `find(key)` returns the form's field with that key, if it has one. */
  constructor(spec, find) {
    this.spec = spec;
    this.fields = spec.fields.map((each) => new Field(each));
    const under = (fold) => this.fields.filter((field) => field.spec.fold === fold).map((field) => field.element);
    const grid = (fold) => h("div", { class: `fields of-${spec.columns}` }, under(fold));
    const folds = [...new Set(spec.fields.map((each) => each.fold))].filter(Boolean);
    const heading = h("h2", { id: uniqueId() }, spec.title);
    this.usual = grid("");
    const about = h("p", { class: "muted" }, spec.about);
    const content = [
      this.usual,
      folds.map((fold) => h("details", { class: "fold" }, h("summary", null, `${fold} (${under(fold).length})`), grid(fold))),
      spec.prefix ? this.adder(find) : null,
    ];
    this.element = h("section", { class: "card", "aria-labelledby": heading.id }, spec.folded
      ? h("details", { class: "folded" }, h("summary", null, heading), about, content)
      : [h("div", null, heading, about), content]);
    for (const field of this.fields) if (field.spec.value) field.unfold();
  }

  /** Add and return a field that the server has not listed. */
  add(key) {
    const field = new Field({ key, label: key.slice(this.spec.prefix.length), isAdded: true });
    this.fields.push(field);
    this.usual.append(field.element);
    return field;
  }

  adder(find) {
    const name = h("input", { autocomplete: "off", autocapitalize: "off" });
    const add = (event) => {
      event.preventDefault();
      if (!name.value.trim()) return;
      const key = this.spec.prefix + name.value.trim();
      const field = find(key) ?? this.add(key);
      name.value = "";
      field.unfold();
      field.control.focus();
    };
    name.addEventListener("keydown", (event) => event.key === "Enter" && add(event));
    return h("details", { class: "fold" },
      h("summary", null, "Add one that is not listed"),
      h("div", { class: "row adder" }, labelled("Its name", name), button("Add field", add)));
  }
}
