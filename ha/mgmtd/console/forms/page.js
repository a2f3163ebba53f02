// SPDX-License-Identifier: GPL-2.0-or-later
// The page of a form. It follows no live update: it is loaded again only for another agent or after a conflict.

import { openChange } from "../actions.js";
import { request, url } from "../api.js";
import { button, empty, errorNotice, loading, notice, pageHeader, prose } from "../components.js";
import { fill, h } from "../dom.js";
import { count } from "../format.js";
import { may, store } from "../store.js";
import { Section } from "./section.js";

function fieldsOf(form) {
  return new Map(form.sections.flatMap((section) => section.fields).map((field) => [field.key, field]));
}

/** Return a sentence for each field whose stored value differs between two versions of a form. */
function changesBetween(older, newer) {
  const [before, after] = [older, newer].map(fieldsOf);
  const shown = (fields, key) => fields.get(key)?.value || "not set";
  return [...new Map([...before, ...after])]
    .filter(([key]) => shown(before, key) !== shown(after, key))
    .map(([key, { label }]) => [key, `${label} was ${shown(before, key)}, and is now ${shown(after, key)}.`]);
}

class FormPage {
  sections = [];
  /** The agent that the sections on display are for. */
  agent = "";
  #loading = new AbortController();

  /** The form comes from `source` and is sent to `target`. `back` is the address to return to. */
  constructor(container, { source, target, back, isEdit = false, signal }) {
    Object.assign(this, { source, target, back, isEdit, signal });
    this.header = h("div", { class: "stack" });
    this.remarks = h("div", { class: "stack", tabindex: -1 });
    this.body = h("div", { class: "stack" });
    this.progress = h("div");
    this.submit = button("Review", null, { kind: "primary", type: "submit", hidden: true });
    const onsubmit = (event) => {
      event.preventDefault();
      if (this.hasAgent) this.review();
      else if (this.find("agent").value.trim()) this.load();
      else this.showRefusal({ answer: { fields: { agent: "choose an agent" } } });
    };
    const onchange = (event) => (event.target.name === "agent" && event.target.value ? this.load() : this.update());
    fill(container, h("form", { class: "stack form", novalidate: true, onsubmit, onchange },
      this.header, this.remarks, this.body,
      h("div", { class: "row form-buttons" }, this.submit, h("a", { class: "button", href: back }, "Cancel"), this.progress)));
  }

  get fields() {
    return this.sections.flatMap((section) => section.fields);
  }

  find(key) {
    return this.fields.find((field) => field.spec.key === key);
  }

  /** False while the fields for the agent that the user has typed are still missing. */
  get hasAgent() {
    const field = this.find("agent");
    return !field || (this.agent !== "" && this.agent === field.value.trim());
  }

  /** Load the form, and return true if it is shown. What the user has typed stays. */
  async load() {
    const agent = this.find("agent")?.value.trim() ?? "";
    if (agent === this.awaitedAgent) return false;
    this.#loading.abort();
    this.#loading = new AbortController();
    const signal = AbortSignal.any([this.signal, this.#loading.signal]);
    this.awaitedAgent = agent;
    fill(this.progress, loading());
    try {
      const { data, etag } = await request("GET", this.source + (agent && url`?agent=${agent}`), { signal });
      Object.assign(this, { form: data, etag, agent });
      this.draw();
      return true;
    } catch (error) {
      if (!signal.aborted) this.showRefusal(error, "The form cannot be loaded");
      return false;
    } finally {
      if (!signal.aborted) {
        this.awaitedAgent = null;
        fill(this.progress);
      }
    }
  }

  draw() {
    const { title, about, related, sections } = this.form;
    const typed = this.fields.filter((field) => field.isChanged);
    const focused = document.activeElement;
    fill(this.header, pageHeader(title, about), related.length > 0 && h("p", { class: "row muted" },
      "Related forms:", related.map((name) => h("a", { href: url`#/edit/resources/${name}` }, name))));
    for (const surplus of this.sections.slice(sections.length)) surplus.element.remove();
    this.sections = sections.map((spec, index) => {
      const old = this.sections[index];
      if (JSON.stringify(old?.spec) === JSON.stringify(spec)) return old;
      const section = new Section(spec, (key) => this.find(key));
      if (old) old.element.replaceWith(section.element);
      else this.body.append(section.element);
      return section;
    });
    for (const old of typed) this.carryOver(old);
    this.clearMistakes();
    this.update();
    if (!focused.isConnected) this.find(focused.name)?.control.focus();
  }

  carryOver(old) {
    const { key, isAdded } = old.spec;
    const open = this.sections.find(({ spec }) => isAdded && spec.prefix && key.startsWith(spec.prefix));
    const field = this.find(key) ?? open?.add(key);
    if (field && field !== old && !field.spec.locked) field.value = old.value;
  }

  update() {
    for (const { spec, element } of this.sections) element.hidden = spec.needs !== "" && !this.find(spec.needs).value;
    this.submit.hidden = this.fields.length === 0;
    this.submit.textContent = this.hasAgent ? "Review" : "Continue";
  }

  review() {
    const applying = this.sections.filter(({ element }) => !element.hidden).flatMap((section) => section.fields);
    const values = Object.fromEntries(applying.filter((field) => field.isChanged).map((field) => [field.spec.key, field.value]));
    if (this.agent) values.agent = this.agent;
    this.clearMistakes();
    openChange({
      title: this.form.title,
      path: this.target,
      json: { values },
      ifMatch: this.isEdit ? this.etag : null,
      onRefused: (error) => (error.status === 412 ? this.showConflict() : this.showRefusal(error)),
      onFinished: () => this.signal.aborted || location.replace(this.back),
    });
  }

  clearMistakes() {
    fill(this.remarks);
    for (const field of this.fields) field.showMistake("");
  }

  showRefusal(error, title = "Nothing was changed") {
    const mistakes = new Map(Object.entries(error.answer?.fields ?? { "": error.message }));
    const marked = this.fields.filter((field) => mistakes.has(field.spec.key));
    const others = [...mistakes].filter(([key]) => !this.find(key)).map(([, text]) => text);
    for (const field of marked) field.showMistake(mistakes.get(field.spec.key));
    const summary = marked.length ? [`Correct ${count(marked.length, "field")}: ${marked.map((field) => field.spec.label).join(", ")}`] : [];
    fill(this.remarks, errorNotice({ message: [...others, ...summary].join("\n") }, title));
    (others.length ? this.remarks : marked[0].control).focus();
  }

  async showConflict() {
    const older = this.form;
    const typed = this.fields.filter((field) => field.isChanged);
    if (!await this.load()) return;
    const dropped = typed.filter((old) => (this.find(old.spec.key)?.value ?? "") !== old.value).map((old) => old.spec.label);
    const changes = changesBetween(older, this.form);
    for (const [key, text] of changes) {
      if (this.find(key)?.isChanged) this.find(key).showMistake(`${text} Your value would replace that.`);
    }
    fill(this.remarks, h("div", { role: "alert" }, notice("warning", "The configuration has changed in the meantime",
      changes.map(([, text]) => h("p", { class: "lines" }, prose(text))),
      !changes.length && h("p", null, "No value on this form differs, but a change of a hidden secret would not show."),
      dropped.length > 0 && h("p", null, `The form no longer takes your entry for ${dropped.join(", ")}.`),
      h("p", null, "Nothing was written. Check your entries, and review again."))));
    this.remarks.focus();
  }
}

async function show(container, options, resource) {
  if (!may("admin")) {
    fill(container, empty("This form needs the role admin", "Whoever changes the configuration can run code as root on every node."));
    return;
  }
  const page = new FormPage(container, options);
  if (!await page.load() || options.isEdit) return;
  const [first] = page.fields;
  const parent = store.status?.resources.find(({ id }) => id === resource)?.parent;
  first.value = [resource, parent].find((name) => first.spec.choices.includes(name)) ?? "";
  first.control.focus();
}

/** The view for a new object. A constraint may begin with `resource`. */
export function mountNew(container, { params: [kind, resource], signal }) {
  const path = url`/v1/forms/new/${kind}`;
  const back = resource ? url`#/resources/${resource}` : { resource: "#/", device: "#/fencing", alert: "#/config" }[kind] ?? "#/constraints";
  return show(container, { source: path, target: path, back, signal }, resource);
}

/** The view for an existing object. */
export function mountEdit(container, { params: [collection, name], signal }) {
  const back = collection === "resources" ? url`#/resources/${name}` : "#/constraints";
  const [source, target] = [url`/v1/forms/edit/${collection}/${name}`, url`/v1/${collection}/${name}/edit`];
  return show(container, { source, target, back, isEdit: true, signal });
}

/** The view for the cluster options. */
export function mountOptions(container, { signal }) {
  return show(container, { source: "/v1/forms/options", target: "/v1/options", back: "#/config", isEdit: true, signal });
}
