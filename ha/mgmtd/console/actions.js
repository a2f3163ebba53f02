// SPDX-License-Identifier: GPL-2.0-or-later
// The action dialog: choose the options, read the plan, confirm it, see the outcome.
// The verbs come with the session, from the table in ha/mgmtd/verbs.py.

import { request, url } from "./api.js";
import { button, errorNotice, field, loading, notice, openDialog, prose, select } from "./components.js";
import { fill, h } from "./dom.js";
import { icon } from "./icons.js";
import { consentTo, outcomeView, planView, queryFor, remarksView } from "./plan.js";
import { may, store } from "./store.js";

/** Emits "changed" after each change that this page has made. Not every change shows in the status. */
export const changeEvents = new EventTarget();

function questionField({ option, label, choices, nodes }) {
  const offered = (store.status?.nodes ?? []).filter((node) => nodes === "all" || nodes === node.state);
  return field(label, select({ name: option }, [...Object.entries(choices), ...offered.map(({ name }) => [name, name])]));
}

/** Return the options that the user has chosen in the form of these questions. */
function answersIn(form, questions = []) {
  const chosen = questions.map(({ option, switches }) => {
    const { value } = form.elements[option];
    return switches.includes(value) ? [value, true] : [option, value];
  });
  return Object.fromEntries(chosen.filter(([, value]) => value));
}

class ActionDialog {
  /** The plan on display, with its options and its ETag. Only these are ever confirmed. */
  #planned = null;
  #planning = new AbortController();

  constructor(change) {
    const { title, subjectText, about, questions = [], kind = "primary" } = change;
    const { dialog, body, footer } = openDialog(title);
    this.change = { method: "POST", view: planView, ...change };
    this.dialog = dialog;
    this.form = h("form", { class: "stack", onchange: () => this.plan() },
      subjectText && h("p", null, prose(subjectText)), h("p", { class: "muted" }, about), questions.length > 0 && h("div", { class: "options" }, questions.map(questionField)));
    this.result = h("div", { class: "stack", "aria-live": "polite" });
    this.cancel = button("Cancel", () => dialog.close());
    this.confirm = button("Confirm", () => this.carryOut(), { kind });
    dialog.addEventListener("close", () => this.#planning.abort());
    fill(body, about || questions.length ? this.form : null, this.result);
    fill(footer, this.cancel, this.confirm);
    (this.form.elements[0] ?? this.cancel).focus();
  }

  async plan(remark) {
    this.#planning.abort();
    this.#planning = new AbortController();
    const { signal } = this.#planning;
    const { method, path, view, ifMatch, acknowledgement, onRefused } = this.change;
    const json = this.change.json ?? answersIn(this.form, this.change.questions);
    this.confirm.disabled = true;
    fill(this.result, remark, loading("Planning…"));
    try {
      const { data, etag } = await request(method, `${path}?dry_run=true`, { json, ifMatch, signal });
      this.#planned = { plan: data, json, ifMatch: etag };
      fill(this.result, remark, view(data), consentTo(data, this.confirm, acknowledgement));
    } catch (error) {
      if (signal.aborted) return;
      if (onRefused) {
        this.dialog.addEventListener("close", () => onRefused(error));
        this.dialog.close();
      } else {
        fill(this.result, errorNotice(error, "Nothing was changed"));
      }
    }
  }

  async carryOut() {
    const { method, path, onDone, onFinished } = this.change;
    this.showControls(false);
    fill(this.result, loading("The cluster is carrying out the plan. Closing this dialog does not stop it."));
    try {
      const { plan, ...confirmed } = this.#planned;
      fill(this.result, outcomeView((await request(method, path + queryFor(plan), confirmed)).data, plan));
      changeEvents.dispatchEvent(new Event("changed"));
      onDone?.(this.dialog);
      if (this.dialog.open) this.dialog.addEventListener("close", () => onFinished?.());
      else onFinished?.();
    } catch (error) {
      if (error.status === 412 || error.answer?.refusals) {
        this.showControls(true);
        const what = error.status === 412 ? "configuration" : "cluster";
        await this.plan(notice("warning", `The ${what} has changed in the meantime. Check the new plan.`));
      } else {
        fill(this.result, errorNotice(error, error.status ? "The action failed" : "The outcome is unknown"));
      }
    }
  }

  showControls(areShown) {
    this.cancel.textContent = areShown ? "Cancel" : "Close";
    this.cancel.focus();
    this.form.hidden = !areShown;
    this.confirm.hidden = !areShown;
  }
}

/**
 * Open the dialog for a route that plans with ?dry_run=true. The request has `json` and `ifMatch`, if they are given.
 *
 * `onDone(dialog)` is called when the change is made, and `onFinished()` when the dialog is closed too. With
 * `onRefused(error)`, the dialog closes if there is no plan, and leaves the error to its caller.
 */
export function openChange(change) {
  new ActionDialog(change).plan();
}

function verbsOf(collection) {
  return store.session.verbs.filter((entry) => entry.collection === collection);
}

/** Open the dialog that sets cluster options. An empty value removes one. */
export function changeOptions(title, values) {
  openChange({ title, path: "/v1/options", json: { values } });
}

/** With `options`, the dialog asks no questions. */
function openAction(entry, name, { title, subjectText, options } = {}) {
  const { collection, verb, label, about, questions, acknowledgement, danger, fences, has_form: hasForm } = entry;
  if (hasForm) {
    location.hash = url`#/edit/${collection}/${name}`;
    return;
  }
  openChange({
    title: title ?? (collection === "nodes" ? `${label}: ${name}` : `${label} ${name}`),
    path: url`/v1/${collection}/${name}/${verb}`,
    kind: danger ? "danger" : "primary",
    view: fences || collection === "problems" ? remarksView : planView,
    onFinished: () => verb === "delete" && location.hash === url`#/${collection}/${name}` && location.replace("#/"),
    subjectText, acknowledgement, ...(options ? { json: options } : { about, questions }),
  });
}

/** Let the user choose an action, then open its dialog. The dangerous ones stand apart. */
export function chooseAction(collection, name) {
  const { dialog, body, footer } = openDialog(`Actions for ${name}`);
  const choice = (entry) => {
    const choose = () => {
      dialog.addEventListener("close", () => openAction(entry, name));
      dialog.close();
    };
    const text = [h("strong", null, entry.label), " ", h("span", { class: "muted" }, entry.about)];
    return button(text, choose, { kind: entry.danger ? "choice risky" : "choice" });
  };
  const [usual, risky] = [false, true].map((danger) => verbsOf(collection).filter((entry) => entry.danger === danger).map(choice));
  fill(body, h("div", { class: "choices" }, usual),
    risky.length > 0 && h("div", { class: "choices" }, h("h3", { class: "muted" }, "Use with care"), risky));
  fill(footer, button("Cancel", () => dialog.close()));
  usual[0].focus();
}

/**
 * Return a button for one verb on the object `name`, or null if the user may not use it.
 *
 * `label` replaces the verb's own, and is the dialog's title unless there is a `title`. `options` are the request's body.
 */
export function verbButton(collection, verb, name, { label, title = label, subjectText, options, kind = "", ...attributes } = {}) {
  const entry = verbsOf(collection).find((each) => each.verb === verb);
  return entry ? button(label ?? entry.label, () => openAction(entry, name, { title, subjectText, options }), {
    kind: entry.danger ? `${kind} risky` : kind, "data-key": `${verb} ${name} ${label} ${subjectText}`, ...attributes,
  }) : null;
}

/** Return the buttons of a page's header: `usual` ones, which a phone leaves out, and one that offers every verb. */
export function actionBar(collection, name, ...usual) {
  return verbsOf(collection).length > 0 && [
    h("div", { class: "row usual" }, usual),
    button([icon("more"), "All actions"], () => chooseAction(collection, name), { "aria-haspopup": "dialog" }),
  ];
}

/** Return small buttons that edit and delete the object of a row. */
export function rowButtons(collection, name) {
  return h("div", { class: "row" }, [["edit", "Edit"], ["delete", "Delete"]].map(([verb, label]) =>
    verbButton(collection, verb, name, { kind: "small", "aria-label": `${label} ${name}` })));
}

/** Return, for an admin, the link to the form for a new object. A constraint may begin with `resource`. */
export function addLink(label, kind, resource) {
  const href = resource ? url`#/new/${kind}/${resource}` : url`#/new/${kind}`;
  return may("admin") && h("a", { class: "button", href }, icon("add"), label);
}
