/**
 * A drain stops the traffic to one host (a worker) or to a whole region. Before it does, the CLI looks up the apps that
 * run there, to warn of any that would be "stranded": left without a healthy endpoint anywhere. This class sends those
 * lookups to one agent. A lookup that fails or is inconclusive is retried, and the app is then reported as unchecked.
 */
import type { PatinaClient } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { isUnreachable } from "@patina/operator";
import { type DrainTarget, type AppEffect, effectOnApp } from "./drain-app-effect.js";

/** A worker learns of other regions through a router. If it reaches none, it lists this name as a missing region. */
const ALL_OTHERS = "(all others)";
const ATTEMPTS_PER_APP = 2;
/**
 * After this many consecutive lookups without a response, the remaining apps are skipped, because each would wait for
 * its timeout.
 */
const UNANSWERED_MAX = 100;

export class DrainLookups {
  readonly #findAgent: () => Promise<PatinaClient>;
  readonly #drained: readonly DrainTarget[];
  /** Found on first use, and shared by concurrent lookups. */
  #agent: Promise<PatinaClient> | undefined;
  #unansweredInARow = 0;
  #firstFailure = "";

  constructor(findAgent: () => Promise<PatinaClient>, drained: readonly DrainTarget[]) {
    this.#findAgent = findAgent;
    this.#drained = drained;
  }

  /** Why the first unsuccessful lookup failed. */
  get firstFailure(): string {
    return this.#firstFailure;
  }

  async check(app: string): Promise<AppEffect | "unchecked"> {
    for (let attempt = 0; attempt < ATTEMPTS_PER_APP; attempt++) {
      if (this.#unansweredInARow >= UNANSWERED_MAX) break;
      try {
        this.#agent ??= this.#findAgent();
        const client = await this.#agent;
        const placement = await client.call(API.getPlacement, { path: { app }, query: { everywhere: true } });
        this.#unansweredInARow = 0;
        const { result, endpoints = [], missing } = placement;
        const effect = effectOnApp(app, endpoints, ...this.#drained);
        // A worker without a router cannot see other regions. That matters only if the app looks stranded without them.
        const mayRunElsewhere = missing.some(({ region }) => region === ALL_OTHERS) && effect.isStranded;
        if (result !== "unknown" && !mayRunElsewhere) return effect;
        this.#firstFailure ||= missing.map((it) => `${it.region}: ${it.reason}`).join("; ");
      } catch (thrown) {
        if (!isUnreachable(thrown)) throw thrown;
        this.#unansweredInARow++;
        this.#firstFailure ||= messageOf(thrown);
      }
    }
    return "unchecked";
  }
}
