// SPDX-License-Identifier: GPL-2.0-or-later
// The action dialog: choose the options, read the plan, confirm it, see the outcome.
// The verbs come with the session, from the table in ha/mgmtd/verbs.py.

import { request, url } from "./api.js";
import { button, checkbox, errorNotice, field, loading, notice, openDialog, select } from "./components.js";
import { fill, h } from "./dom.js";
import { outcomeView, planView, remarksView } from "./plan.js";
import { store } from "./store.js";

function questionField({ option, label, choices, nodes }) {
  const offered = (store.status?.nodes ?? []).filter((node) => nodes === "all" || nodes === node.state);
  return field(label, select({ name: option }, [...Object.entries(choices), ...offered.map(({ name }) => [name, name])]));
}

class ActionDialog {
  /** The options and the ETag of the plan on display. Only these are ever confirmed. */
  #planned = null;
  #planning = new AbortController();

  constructor(change) {
    const { title, about, questions = [], acknowledgement, kind = "primary" } = change;
    const { dialog, body, footer } = openDialog(title);
    this.change = { method: "POST", view: planView, ...change };
    this.dialog = dialog;
    this.form = h("form", { class: "stack", onchange: () => this.plan() },
      h("p", { class: "muted" }, about), questions.length > 0 && h("div", { class: "options" }, questions.map(questionField)));
    this.tick = h("input", { type: "checkbox", onchange: () => { this.confirm.disabled = !this.tick.checked; } });
    this.acknowledgement = acknowledgement ? checkbox(acknowledgement, this.tick) : null;
    this.result = h("div", { class: "stack", "aria-live": "polite" });
    this.cancel = button("Cancel", () => dialog.close());
    this.confirm = button("Confirm", () => this.carryOut(), { kind });
    dialog.addEventListener("close", () => this.#planning.abort());
    fill(body, this.form, this.result);
    fill(footer, this.cancel, this.confirm);
    (this.form.elements[0] ?? this.cancel).focus();
  }

  async plan(remark) {
    this.#planning.abort();
    this.#planning = new AbortController();
    const { signal } = this.#planning;
    const { method, path, view } = this.change;
    const json = Object.fromEntries([...new FormData(this.form)].filter(([, value]) => value));
    this.confirm.disabled = true;
    fill(this.result, remark, loading("Planning…"));
    try {
      const { data, etag } = await request(method, `${path}?dry_run=true`, { json, signal });
      this.#planned = { json, ifMatch: etag };
      fill(this.result, remark, view(data), this.acknowledgement);
      this.confirm.disabled = this.acknowledgement !== null && !this.tick.checked;
    } catch (error) {
      if (!signal.aborted) fill(this.result, errorNotice(error, "Nothing was changed"));
    }
  }

  async carryOut() {
    const { method, path, onDone } = this.change;
    this.showControls(false);
    fill(this.result, loading("The cluster is carrying out the plan. Closing this dialog does not stop it."));
    try {
      fill(this.result, outcomeView((await request(method, path, this.#planned)).data));
      onDone?.(this.dialog);
    } catch (error) {
      if (error.status === 412) {
        this.showControls(true);
        await this.plan(notice("warning", "The configuration has changed in the meantime. Check the new plan."));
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

/** Open the dialog for a route that plans with ?dry_run=true. `onDone(dialog)` is called when the change is made. */
export function openChange(change) {
  new ActionDialog(change).plan();
}

function verbsOf(collection) {
  return store.session.verbs.filter((entry) => entry.collection === collection);
}

function openAction({ collection, verb, label, about, questions, acknowledgement, danger, fences }, name) {
  openChange({
    title: collection === "nodes" ? `${label}: ${name}` : `${label} ${name}`,
    path: url`/v1/${collection}/${name}/${verb}`,
    kind: danger ? "danger" : "primary",
    view: fences ? remarksView : planView,
    about, questions, acknowledgement,
  });
}

/** Let the user choose an action, then open its dialog. */
export function chooseAction(collection, name) {
  const { dialog, body, footer } = openDialog(`Actions for ${name}`);
  const choices = verbsOf(collection).map((entry) => {
    const { label, about } = entry;
    const choose = () => {
      dialog.addEventListener("close", () => openAction(entry, name));
      dialog.close();
    };
    return button([h("strong", null, label), " ", h("span", { class: "muted" }, about)], choose, { kind: "choice" });
  });
  fill(body, h("div", { class: "choices" }, choices));
  fill(footer, button("Cancel", () => dialog.close()));
  choices[0].focus();
}

/** Return a button for each verb that the user may apply to an object of "resources", "constraints" or "nodes". */
export function verbButtons(collection, name) {
  return verbsOf(collection).map((entry) => button(entry.label, () => openAction(entry, name)));
}

export function resourceButtons(id) {
  return verbButtons("resources", id);
}
