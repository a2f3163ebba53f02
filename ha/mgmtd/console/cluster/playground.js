// SPDX-License-Identifier: GPL-2.0-or-later
// The buttons that inject faults into a playground.

import { get, request, url } from "../api.js";
import { badge, button, errorNotice } from "../components.js";
import { announce, h } from "../dom.js";
import { icon } from "../icons.js";

/** Fencing and the command line switch nodes too, and no event reports that. */
const POLL_MS = 1500;

export class Playground {
  #nodes = [];
  #failure = null;
  #isBusy = false;
  /** Counts the commands, so that a poll from before one cannot replace its answer. */
  #commands = 0;

  constructor(onChange, signal) {
    this.onChange = onChange;
    this.#poll(signal);
  }

  async #poll(signal) {
    while (!signal.aborted) {
      const commands = this.#commands;
      try {
        const { nodes } = await get("/v1/playground", { signal });
        if (commands === this.#commands) this.#show(nodes);
      } catch (error) {
        // The frame already shows a lost connection.
        if (error.status) this.#fail({ error, isOfPoll: true });
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  #show(nodes) {
    if (this.#failure?.isOfPoll) this.#fail(null);
    if (JSON.stringify(nodes) === JSON.stringify(this.#nodes)) return;
    this.#nodes = nodes;
    this.onChange();
  }

  #fail(failure) {
    this.#failure = failure;
    this.onChange();
  }

  async #send(description, path, json) {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#fail(null);
    try {
      this.#show((await request("POST", path, { json })).data.nodes);
      announce(`${description}: done`);
    } catch (error) {
      this.#fail({ error });
    }
    this.#commands += 1;
    this.#isBusy = false;
    this.onChange();
  }

  /** A button with aria-disabled keeps the focus, which one with `disabled` loses. */
  #button({ label, symbol, subject = "", path, json, isEnabled = true, slot = label }) {
    const description = `${label} ${subject}`.trim();
    const onclick = (event) => event.currentTarget.ariaDisabled !== "true" && this.#send(description, path, json);
    return button([symbol && icon(symbol), label], onclick, {
      kind: "small",
      "aria-label": description,
      "aria-disabled": String(this.#isBusy || !isEnabled),
      "data-key": label,
      "data-focus": `playground ${slot} ${subject}`,
    });
  }

  bar() {
    const isEnabled = this.#nodes.some((node) => node.cut_from.length > 0);
    return h("section", { class: "playground", "data-key": "playground", "aria-label": "Playground" },
      h("p", null, h("strong", null, "Playground. "), "Power off, freeze or partition a node, and watch the cluster recover."),
      this.#button({ label: "Heal the network", path: "/v1/playground/heal", isEnabled }),
      this.#failure && errorNotice(this.#failure.error));
  }

  /** Return the buttons of one node. */
  controls(subject) {
    const node = this.#nodes.find(({ name }) => name === subject);
    if (!node) return null;
    const isEnabled = node.power !== "off";
    const command = (label, verb, options) =>
      this.#button({ label, subject, path: url`/v1/playground/nodes/${subject}/${verb}`, ...options });
    const power = { symbol: "power", slot: "power" };
    const freezer = { symbol: "freeze", slot: "freezer", isEnabled };
    const faults = [
      node.power === "off" && badge("neutral", "powered off", "power"),
      node.power === "frozen" && badge("warning", "frozen", "freeze"),
      node.partitioned && badge("warning", "partitioned", "split"),
    ].filter(Boolean);
    return h("footer", { class: "row" },
      faults.length > 0 && h("p", { class: "row faults" }, faults),
      isEnabled ? command("Power off", "power-off", power) : command("Power on", "power-on", power),
      node.power === "frozen" ? command("Thaw", "thaw", freezer) : command("Freeze", "freeze", freezer),
      this.#button({
        label: "Partition", symbol: "split", subject, path: "/v1/playground/partition", json: { nodes: [subject] },
        isEnabled: isEnabled && !node.partitioned,
      }));
  }
}
