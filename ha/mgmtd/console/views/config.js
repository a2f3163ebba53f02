// SPDX-License-Identifier: GPL-2.0-or-later
// The configuration as YAML. An admin edits it, reviews the plan and confirms it.
//
// `base` is the version that the edit began from. Its ETag goes with every request, so that a change that somebody else
// made meanwhile is never overwritten unseen.

import { request } from "../api.js";
import { badge, button, errorNotice, loading, notice, openDialog, pageHeader } from "../components.js";
import { fill, h, patch } from "../dom.js";
import { count } from "../format.js";
import { consentTo, outcomeView, planView, queryFor } from "../plan.js";
import { may, store } from "../store.js";
import { Editor } from "./editor.js";
import { bullets } from "./parts.js";

const STALE = 412;
const MAX_CHANGED_LINES = 40;

/** The edit that is not applied yet: {user, base, text}. It outlives the view, and a login by the same user. */
let draft = null;

addEventListener("beforeunload", (event) => draft && event.preventDefault());

export async function mount(container, { signal }) {
  const subtitle = may("admin") ? "Nothing changes until you have seen the plan and confirmed it." : "Read only: editing needs the role admin.";
  const [actions, body] = [h("div", { class: "row" }), h("div", { class: "stack" }, loading("Loading the configuration…"))];
  const link = (href, text) => h("a", { class: "button", href }, text);
  const forms = may("admin") ? [link("#/options", "Cluster options"), link("#/new/alert", "Add alert")] : [];
  const links = [...forms, link("#/config/history", "History")];
  fill(container, pageHeader("Configuration", subtitle, links, actions), body);
  if (draft?.user !== store.session.name || !may("admin")) draft = null;
  try {
    const base = draft?.base ?? await read(signal);
    const edit = new Edit(base, draft?.text ?? base.text, signal);
    fill(actions, edit.controls);
    fill(body, edit.messages, edit.editor.element,
      h("p", { class: "muted" }, "Secrets are shown as ", h("code", null, "******"), ". A mask that is left in place keeps the stored value."));
  } catch (error) {
    if (!signal.aborted) fill(body, errorNotice(error, "Cannot load the configuration"), h("div", null, button("Try again", () => mount(container, { signal }))));
  }
}

async function read(signal) {
  const { data, etag } = await request("GET", "/v1/config?groups=list", { signal });
  return { text: data, etag };
}

class Edit {
  isBusy = false;

  constructor(base, text, signal) {
    Object.assign(this, { base, signal, user: store.session.name });
    this.editor = new Editor("Configuration as YAML", { readOnly: !may("admin"), oninput: () => this.keepDraft() });
    this.editor.text = text;
    this.messages = h("div", { class: "stack messages", tabindex: -1 });
    this.state = h("span");
    this.reloadButton = button("Reload", () => (draft ? this.askToDiscard() : this.attempt("Loading…", () => this.reload())));
    this.controls = [this.state, this.reloadButton, may("admin") && button("Review plan", () => this.review(), { kind: "primary" })];
    this.keepDraft();
  }

  keepDraft() {
    const { text } = this.editor;
    draft = text === this.base.text ? null : { user: this.user, base: this.base, text };
    patch(this.state, draft && badge("warning", "not applied"));
    patch(this.reloadButton, draft ? "Discard edits" : "Reload");
  }

  say(...children) {
    fill(this.messages, children);
    this.messages.focus();
  }

  /** Run one step at a time, and show its failure. The text is locked meanwhile, and no failure changes it. */
  async attempt(progress, step) {
    if (this.isBusy) return;
    this.isBusy = this.editor.area.readOnly = true;
    this.editor.mark([]);
    fill(this.messages, loading(progress));
    try {
      await step().catch((error) => (error.status === STALE ? this.showConflict() : Promise.reject(error)));
    } catch (error) {
      if (!this.signal.aborted) this.showFailure(error);
    }
    this.isBusy = false;
    this.editor.area.readOnly = !may("admin");
  }

  async reload() {
    this.base = await read(this.signal);
    this.editor.text = this.base.text;
    this.keepDraft();
    fill(this.messages);
  }

  askToDiscard() {
    confirmIn("Discard your edits?", () => h("p", null, "The editor will show the cluster's current configuration."),
      "Discard", "danger", () => this.attempt("Loading…", () => this.reload()));
  }

  /** Plan the text against the version `base`, and ask whether to apply it. */
  review(base = this.base) {
    return this.attempt("Planning…", () => this.plan(base));
  }

  async plan(base) {
    const yaml = this.editor.text;
    const { data: plan } = await request("POST", "/v1/plan", { yaml, ifMatch: base.etag, signal: this.signal });
    if (!plan.changed) {
      this.say(notice("info", "Nothing to apply", h("p", null, "The text describes the configuration that the cluster has."), bullets(plan.warnings)));
      return;
    }
    fill(this.messages);
    const warning = base !== this.base && notice("warning", "This plan can undo the other change", h("p", null, "Check each difference."));
    confirmIn("Apply this configuration?", (confirm) => [warning, planView(plan), consentTo(plan, confirm)], "Apply", "primary",
      () => this.attempt("Applying, and waiting for the cluster…", () => this.apply(yaml, base.etag, plan)));
  }

  async apply(yaml, ifMatch, plan) {
    // No signal: leaving the view must not cut a write short.
    const { data: change } = await request("PUT", `/v1/config${queryFor(plan)}`, { yaml, ifMatch });
    if (draft?.text === yaml) draft = null;
    if (this.signal.aborted) return;
    const unread = await this.reload().catch((error) => errorNotice(error, "Cannot load the new configuration"));
    this.say(outcomeView(change, plan), unread);
  }

  async showConflict() {
    const current = await read(this.signal);
    if (current.text === this.base.text) {
      // The other change is not part of the YAML, so the edit still fits.
      this.base = current;
      this.keepDraft();
      await this.plan(current);
      return;
    }
    this.say(notice("warning", "The configuration has changed since you loaded it",
      h("p", null, "Nothing was applied, and your text is kept. Copy these changed lines into it, or applying it will undo them:"),
      h("pre", { class: "changed-lines", tabindex: 0 }, changedLines(this.base.text, current.text)),
      h("div", { class: "row" }, button("Plan against the current configuration", () => this.review(current)))));
  }

  showFailure(error) {
    if (error.answer?.refusals) {
      this.say(errorNotice({ message: "The change would now cause an outage. Review the plan again." }, "Nothing was changed"));
      return;
    }
    if (error.code !== "invalid-configuration") {
      this.say(errorNotice(error));
      return;
    }
    const mistakes = error.message.split("\n").filter((text) => text.trim()).map(mistakeOf);
    this.editor.mark(mistakes.map(({ line }) => line).filter(Boolean));
    const items = mistakes.map(({ line, text }) => h("li", null,
      line && button(`Line ${line}`, () => this.editor.goTo(line), { kind: "small" }), h("span", null, text)));
    this.say(h("div", { role: "alert" },
      notice("error", `The configuration has ${count(mistakes.length, "mistake")}`, h("ul", { class: "plain mistakes" }, items))));
    if (mistakes[0].line) this.editor.goTo(mistakes[0].line);
  }
}

/** Split "FILE:LINE: text" into {line, text}. `line` is null for a mistake without a place. */
function mistakeOf(sentence) {
  const match = /^[^:]*:(\d+):(?:\d+:)? (.*)$/.exec(sentence);
  return match ? { line: Number(match[1]), text: match[2] } : { line: null, text: sentence };
}

/** Return the lines that only one of two texts has, with their numbers. */
function changedLines(before, after) {
  const only = (text, other, sign) => {
    const spare = new Map();
    for (const line of other.split("\n")) spare.set(line, (spare.get(line) ?? 0) + 1);
    return text.split("\n").flatMap((line, index) => {
      spare.set(line, (spare.get(line) ?? 0) - 1);
      return spare.get(line) < 0 ? [`${sign} ${String(index + 1).padStart(4)}  ${line}`] : [];
    });
  };
  const lines = [...only(before, after, "-"), ...only(after, before, "+")];
  if (lines.length > MAX_CHANGED_LINES) lines.splice(MAX_CHANGED_LINES, Infinity, `and ${lines.length - MAX_CHANGED_LINES} more`);
  return lines.join("\n") || "Only the order of lines has changed.";
}

/** `content(confirm)` returns the dialog's body, given its confirming button. */
function confirmIn(title, content, label, kind, confirmed) {
  const { dialog, body, footer } = openDialog(title);
  const confirm = button(label, () => {
    dialog.close();
    confirmed();
  }, { kind });
  fill(body, content(confirm));
  fill(footer, button("Cancel", () => dialog.close()), confirm);
  footer.firstChild.focus({ preventScroll: true });
}
