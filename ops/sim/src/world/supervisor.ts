/**
 * Does what a host does for an agent: starts its process, restarts it after a stop, and reacts to its events. It also reports
 * events that must not happen.
 */
import { type AgentEvent, type NodeEffect, testAgentConfig } from "@patina/replication";
import { AppError } from "@patina/base";
import type { Machine } from "../machine/machine.ts";
import { isOn } from "../plan/fault-classes.ts";
import type { World } from "./world.ts";

/** How long it takes to restart a process that has stopped on its own. */
const RESTART_AFTER_MS = 50;

export class Supervisor {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  start(machine: Machine): void {
    if (machine.isUp || machine.isRetired) return;
    const { history } = this.#world;
    const { index: node, disk } = machine;
    const { boot } = disk;
    this.#world.noteInTrace(`start ${node}`);
    const effects = this.#tryStart(machine);
    if (effects === undefined) return this.startLater(machine);
    if (disk.boot <= boot) history.violated("M2", `node ${node} started with boot ${disk.boot} again`);
    this.#checkKept(machine);
    this.#world.perform(machine, effects);
  }

  startLater(machine: Machine): void {
    this.#world.startLater(machine, RESTART_AFTER_MS);
  }

  /** As in production, a process that finds its start numbered in the future begins again. */
  restartIfAhead(machine: Machine): void {
    const { index: node, disk, isUp } = machine;
    if (!isUp || disk.boot <= this.#world.now(node).wallMs + testAgentConfig.membership.bootAheadMs) return;
    if (!this.#world.clocks.isConfirmed(node)) return;
    disk.boot = 0;
    this.#stop(machine);
    this.startLater(machine);
  }

  onEvent(machine: Machine, event: AgentEvent): void {
    const { index: node } = machine;
    const { watch, machines, nowMs, history, coverage, plan } = this.#world;
    if (event.kind === "member") {
      if (event.member.state === "dead") watch.noteDeath(machine, event.member, machines, nowMs);
      watch.onMember(machine, event.member, nowMs, this.#world.now(node).wallMs);
    } else if (event.kind === "divergence") {
      if (!history.mayDiffer) history.violated("C2", `node ${node} and ${event.peer} hold the same and differ`);
    } else if (event.kind === "restituted") {
      history.hasLostRows ||=
        event.from === "all" || coverage.seen.has("rows of a lost node stayed without their version");
    } else if (event.kind === "rows-missing") {
      history.violated("C3", `the rows of node ${node} do not add up to its digest`);
    } else if (event.kind === "store-failed") {
      if (!isOn(plan.classes, "full-disk")) history.violated("B2", `node ${node}: ${event.error.message}`);
      this.#stop(machine);
      this.startLater(machine); // Repeated until the disk has room.
    } else if (event.kind === "outlived") {
      coverage.seen.add("a start was numbered below one that was gone");
      machine.disk.boot = Math.max(machine.disk.boot, event.boot);
      this.#stop(machine);
      this.startLater(machine);
    } else if (event.kind === "doubled") {
      coverage.seen.add("a copied node was told that another counts");
      const isCopied = machines.some((it) => it !== machine && it.nodeId === machine.nodeId && it.life > 0);
      if (!isCopied) history.violated("M7", `node ${node} takes itself for a copy, and there never was one`);
    } else if (event.kind === "renewed" && event.reason === "moved") {
      coverage.seen.add("a clone took an id of its own");
    } else if (event.kind === "renewed" && event.reason === "old-copy") {
      coverage.seen.add("an old disk was found out");
    } else if (event.kind === "renewed" && event.reason === "evicted") coverage.seen.add("a member was given up");
  }

  /** Undefined if a full disk prevents the start. */
  #tryStart(machine: Machine): NodeEffect[] | undefined {
    try {
      this.#world.clocks.start(machine.index, this.#world.nowMs);
      return machine.start(this.#world.now(machine.index));
    } catch (thrown) {
      if (machine.isFull && thrown instanceof AppError && thrown.code === "store-failed") return undefined;
      throw thrown;
    }
  }

  #stop(machine: Machine): void {
    this.#world.streams.reset(machine.index, this.#world.nowMs);
    machine.stop();
  }

  /** C4: the database has every write that it has acknowledged, whatever faults it went through. */
  #checkKept({ index, database, hasForgotten }: Machine): void {
    if (database === undefined || hasForgotten) return;
    const { acknowledged, allowedLosses } = this.#world.history;
    const own = acknowledged.filter(
      ({ node, origin, ledgerId }) => node === index && origin === database.origin && !allowedLosses.has(ledgerId),
    );
    if (own.length === 0) return;
    const ids = new Set(database.read("SELECT id FROM ledger").map(([id]) => id));
    const lost = own.find(({ ledgerId }) => !ids.has(ledgerId));
    if (lost === undefined) return;
    this.#world.history.violated("C4", `node ${index} acknowledged ${lost.ledgerId} and came back without it`);
  }
}
