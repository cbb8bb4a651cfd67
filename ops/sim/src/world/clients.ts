/** The clients of a simulated cluster. They write to nodes that have caught up, and record which writes were acknowledged. */
import { AppError, type Rng } from "@patina/base";
import type { NodeEffect } from "@patina/replication";
import type { Machine } from "../machine/machine.ts";
import { isOn } from "../plan/fault-classes.ts";
import { type ClientWrite, randomWrite } from "./workload.ts";
import type { World } from "./world.ts";

export class Clients {
  readonly #world: World;
  readonly #rng: Rng;
  readonly #waiting = new Map<number, ClientWrite>();
  #serial = 0;

  constructor(world: World, rng: Rng) {
    this.#world = world;
    this.#rng = rng;
  }

  /** Writes at a random node, or does nothing if no node is ready. */
  write(): void {
    const { machines, plan, nowMs } = this.#world;
    const machine = this.#rng.pick(machines.filter(({ isUp, agent }) => isUp && agent?.hasSynced === true));
    if (machine === undefined) return;
    const ticket = this.#serial++;
    const client = randomWrite(this.#rng, ticket, { node: machine.index, nodes: plan.nodes });
    this.#waiting.set(ticket, client);
    this.#world.deliver(machine.index, nowMs, { kind: "write", writes: [{ ticket, write: client.write }] });
  }

  /** Handles the answer to a write. An unexpected refusal ends the run. */
  onOutcome({ index: node }: Machine, { ticket, outcome }: Extract<NodeEffect, { kind: "outcome" }>): void {
    const { history, coverage, plan } = this.#world;
    const { ledgerId, mayBeRefused = [] } = this.#waiting.get(ticket) ?? {};
    this.#waiting.delete(ticket);
    if (outcome.ok) {
      const { change } = outcome;
      if (ledgerId === undefined || change === undefined) return;
      history.acknowledged.push({ node, ledgerId, origin: change.origin, version: change.version });
      return;
    }
    const { code, message } = outcome.error;
    if (code === "not-owner") coverage.seen.add("a write was refused to a worker that is no owner");
    // A schema change was planned twice while its node was stalled. The second one is refused, and an operator would plan it
    // again.
    const isPlannedTwice = code === "version-mismatch" && isOn(plan.classes, "schema-change");
    const isFull = code === "store-failed" && isOn(plan.classes, "full-disk");
    if (!isFull && !isPlannedTwice && !mayBeRefused.includes(code))
      throw new AppError("internal", `node ${node} refused a write: ${message}`);
  }
}
