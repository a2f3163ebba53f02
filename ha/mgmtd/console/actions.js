// SPDX-License-Identifier: GPL-2.0-or-later
// The action dialog: choose the options, read the plan, confirm it, see the outcome.

import { request, url } from "./api.js";
import { button, errorNotice, field, loading, notice, openDialog } from "./components.js";
import { fill, h } from "./dom.js";
import { outcomeView, planView } from "./plan.js";
import { may, store } from "./store.js";

const ACTIONS = {
  resources: {
    move: { label: "Move", about: "Move it to another node, until the move expires or is cleared." },
    start: { label: "Start", about: "Let the cluster run it." },
    stop: { label: "Stop", about: "Stop it and what depends on it, and keep it stopped.", kind: "danger" },
    restart: { label: "Restart", about: "Stop it and what depends on it, then start them again.", kind: "danger" },
    clear: { label: "Clear", about: "Remove its moves and bans, so that the cluster places it again." },
    cleanup: { label: "Clean up", about: "Forget its failures, so that the cluster tries again." },
  },
  nodes: {
    standby: { label: "Standby", about: "Move all resources off the node, and keep them off." },
    maintenance: { label: "Maintenance", about: "Leave its resources as they are, without monitoring or recovery." },
    online: { label: "Online", about: "End standby and maintenance." },
  },
};
const LIFETIMES = [["", "Until cleared"], ["10min", "10 minutes"], ["1h", "1 hour"], ["8h", "8 hours"], ["24h", "24 hours"]];

function select(name, options) {
  return h("select", { name }, options.map(([value, text]) => h("option", { value }, text)));
}

function moveFields() {
  const nodes = (store.status?.nodes ?? []).filter((node) => node.state === "online");
  return h("div", { class: "options" },
    field("To node", select("node", [["", "Any other"], ...nodes.map(({ name }) => [name, name])])),
    field("For", select("for", LIFETIMES)));
}

class ActionDialog {
  /** The options and the ETag of the plan on display. Only these are ever confirmed. */
  #planned = null;
  #planning = new AbortController();

  constructor(collection, name, verb) {
    const { label, about, kind = "primary" } = ACTIONS[collection][verb];
    const { dialog, body, footer } = openDialog(collection === "nodes" ? `${label}: ${name}` : `${label} ${name}`);
    this.path = url`/v1/${collection}/${name}/${verb}`;
    this.form = h("form", { class: "stack", onchange: () => this.plan() },
      h("p", { class: "muted" }, about), verb === "move" && moveFields());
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
    const json = Object.fromEntries([...new FormData(this.form)].filter(([, value]) => value));
    this.confirm.disabled = true;
    fill(this.result, remark, loading("Planning…"));
    try {
      const { data, etag } = await request("POST", `${this.path}?dry_run=true`, { json, signal });
      this.#planned = { json, ifMatch: etag };
      fill(this.result, remark, planView(data));
      this.confirm.disabled = false;
    } catch (error) {
      if (!signal.aborted) fill(this.result, errorNotice(error, "Nothing was changed"));
    }
  }

  async carryOut() {
    this.showControls(false);
    fill(this.result, loading("The cluster is carrying out the plan. Closing this dialog does not stop it."));
    try {
      fill(this.result, outcomeView((await request("POST", this.path, this.#planned)).data));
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

/** Open the dialog of one action. `collection` is "resources" or "nodes". */
export function openAction(collection, name, verb) {
  new ActionDialog(collection, name, verb).plan();
}

/** Let the user choose an action, then open its dialog. */
export function chooseAction(collection, name) {
  const { dialog, body, footer } = openDialog(`Actions for ${name}`);
  const choices = Object.entries(ACTIONS[collection]).map(([verb, { label, about }]) => {
    const choose = () => {
      dialog.addEventListener("close", () => openAction(collection, name, verb));
      dialog.close();
    };
    return button([h("strong", null, label), " ", h("span", { class: "muted" }, about)], choose, { kind: "choice" });
  });
  fill(body, h("div", { class: "choices" }, choices));
  fill(footer, button("Cancel", () => dialog.close()));
  choices[0].focus();
}

/** Return a button for each action on a resource, or none for a viewer. */
export function resourceButtons(id) {
  if (!may("operator")) return [];
  return Object.entries(ACTIONS.resources).map(([verb, { label }]) => button(label, () => openAction("resources", id, verb)));
}
