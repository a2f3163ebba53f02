// SPDX-License-Identifier: GPL-2.0-or-later
// One field of a form, as ha/mgmtd/forms/model.py describes it. The server checks all values.

import { checkbox, prose, select } from "../components.js";
import { fill, h, uniqueId } from "../dom.js";

const OBVIOUS_TYPES = ["string", "select", "boolean", "flag", "name", "password", "interval", "timeout"];

function controlFor({ type, value, choices, locked, required, default: fallback }) {
  if (locked) return h("input", { value, readonly: true });
  if (type === "flag") return h("input", { type: "checkbox" });
  if (type === "password") return h("input", { type, autocomplete: "new-password", placeholder: value && "Stored; type to replace it" });
  if (type === "select" || type === "boolean") {
    const unset = fallback ? `Default (${fallback})` : "Not set";
    const offered = [...new Set([...choices, value])].filter(Boolean).map((each) => [each, each]);
    return Object.assign(select(null, [["", required ? "Choose…" : unset], ...offered]), { value });
  }
  const attributes = { placeholder: fallback && `Default: ${fallback}`, autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  return value.includes("\n") ? h("textarea", { ...attributes, rows: 4 }, value) : h("input", { ...attributes, value });
}

export class Field {
  constructor(given) {
    this.spec = { type: "string", value: "", choices: [], ...given };
    const { key, label, type, value, choices, required, locked, summary, description } = this.spec;
    const control = Object.assign(controlFor(this.spec), { id: uniqueId(), name: key, ariaRequired: required ? "true" : null });
    const hint = h("p", { class: "hint", id: uniqueId() }, locked ? prose(`Read only: ${locked}`) : summary);
    const suggestions = control.type === "text" && !locked && choices.length > 0
      && h("datalist", { id: uniqueId() }, choices.map((each) => h("option", { value: each })));
    const traits = [required && "required", !OBVIOUS_TYPES.includes(type) && type !== key && type].filter(Boolean).join(", ");
    this.control = control;
    this.message = h("p", { class: "mistake lines", id: uniqueId() });
    this.removal = type === "password" && value && !locked && !required
      ? h("input", { type: "checkbox", onchange: () => { control.disabled = this.removal.checked; } }) : null;
    // A browser changes the line ends of a stored value, which must not count as an edit.
    this.initial = this.value;
    if (suggestions) control.setAttribute("list", suggestions.id);
    control.setAttribute("aria-describedby", `${this.message.id} ${hint.id}`);
    control.addEventListener("input", () => this.showMistake(""));
    this.element = h("div", { class: "field" },
      type === "flag" ? checkbox(label, control)
        : [h("div", { class: "row" }, h("label", { for: control.id }, label), h("span", { class: "hint" }, traits)), control],
      suggestions, this.message,
      description && !locked
        ? h("details", { class: "hint" }, h("summary", { id: hint.id }, summary || "Description"), h("p", { class: "lines" }, description))
        : hint,
      this.removal && checkbox(`Remove the stored ${label}`, this.removal));
  }

  get value() {
    if (this.control.type === "checkbox") return this.control.checked ? "true" : "";
    return this.removal?.checked ? "" : this.control.value;
  }

  set value(text) {
    if (this.control.type === "checkbox") this.control.checked = text !== "";
    else this.control.value = text;
    if (this.removal) this.removal.checked = this.control.disabled = text === "";
    this.unfold();
  }

  get isChanged() {
    return this.value !== this.initial || Boolean(this.removal?.checked);
  }

  /** Open the field's fold, and its section. */
  unfold() {
    for (let fold = this.element.closest("details"); fold; fold = fold.parentElement?.closest("details")) fold.open = true;
  }

  showMistake(text) {
    fill(this.message, text ? prose(text) : null);
    this.control.ariaInvalid = text ? "true" : null;
    if (text) this.unfold();
  }
}
