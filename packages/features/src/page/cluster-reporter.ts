/** Sums up all members of this cluster in one document, since a browser cannot ask 5,000 agents. It works only while somebody asks. */
import { PatinaClient } from "@patina/api";
import { type Answer, API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { systemNow } from "@patina/system";
import type { ClusterReport, WorkerState } from "./documents.js";

/** Members are asked for their readiness in turn: all of 5,000 within about three minutes. */
const ASKED_PER_ROUND = 50;
const ROUND_EVERY_MS = 2000;
const TIMEOUT_MS = 1500;
const NOTICES_MAX = 10;
const EVENTS_SHOWN_MAX = 30;
const SECONDS_KEPT = 120;
const STATES: Readonly<Record<string, WorkerState>> = { suspect: "suspect", left: "stopped", dead: "dead" };

export class ClusterReporter {
  readonly #daemon: Daemon;
  readonly #differing: ReadonlySet<string>;
  /** By node. A member that refuses this agent's certificate gives no reasons. */
  readonly #readiness = new Map<string, Answer<typeof API.getReadiness>>();
  /** Changed rows by second. */
  readonly #changes = new Map<number, number>();
  readonly #firstSecond = second();
  #roundMs = -Infinity;
  #turn = 0;

  constructor(daemon: Daemon, differing: ReadonlySet<string>) {
    this.#daemon = daemon;
    this.#differing = differing;
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      const now = second();
      if (!this.#changes.has(now))
        for (const old of this.#changes.keys()) if (old < now - SECONDS_KEPT) this.#changes.delete(old);
      this.#changes.set(
        now,
        (this.#changes.get(now) ?? 0) + event.rows.filter(({ table }) => !table.startsWith("_patina")).length,
      );
    });
  }

  report(isDetailed: boolean): ClusterReport {
    const { store, nodeId, apiUrl } = this.#daemon;
    const members = new Map(
      this.#daemon.members().map(({ nodeId: node, state, meta }) => [node, { state, api: meta.api }]),
    );
    members.set(nodeId, { state: "alive", api: apiUrl });
    this.#askSome(new Map([...members].flatMap(([node, { state, api }]) => (state === "alive" ? [[node, api]] : []))));
    const names = store.workers.all();
    const nodes = new Set([nodeId, ...store.members.roster()]);
    const nameOf = (node: string): string => {
      const [name, address] = [names.get(node), members.get(node)?.api.replace(/^\w+:\/\//, "")];
      if (name === undefined) return address ?? node.slice(0, 8);
      const isShared = store.workers.nodesNamed(name).some((other) => other !== node && nodes.has(other));
      return isShared ? `${name} (node ${node.slice(0, 8)}${address === undefined ? "" : ` at ${address}`})` : name;
    };
    const tiles = [...nodes].map((node) => {
      return [nameOf(node), STATES[members.get(node)?.state ?? "dead"] ?? this.#stateOfRunning(node)] as const;
    });
    const workers: Partial<Record<WorkerState, number>> = {};
    for (const [, state] of tiles) workers[state] = (workers[state] ?? 0) + 1;
    const said = [...this.#readiness].flatMap(([node, { reasons = [], warnings = [], problems = [] }]) =>
      [...reasons, ...warnings].map(
        (text) => [text, { worker: nameOf(node), text, isProblem: problems.includes(text) }] as const,
      ),
    );
    const notices = [...new Map(said).values()]
      .sort((a, b) => Number(b.isProblem) - Number(a.isProblem))
      .slice(0, NOTICES_MAX);
    const summary = { by: nameOf(nodeId), workers, notices, checkpoints: this.#checkpoints() };
    if (!isDetailed) return summary;
    const length = Math.min(SECONDS_KEPT, second() - this.#firstSecond);
    return {
      ...summary,
      tiles,
      events: this.events(),
      changes: Array.from({ length }, (_, at) => this.#changes.get(second() - length + at) ?? 0),
    };
  }

  events(): NonNullable<ClusterReport["events"]> {
    return this.#daemon.events.list({ sinceMs: 0, action: undefined, limit: EVENTS_SHOWN_MAX });
  }

  #stateOfRunning(node: string): WorkerState {
    if (this.#differing.has(node)) return "differs";
    return this.#readiness.get(node)?.ready === false ? "behind" : "alive";
  }

  #checkpoints(): ClusterReport["checkpoints"] {
    if (this.#daemon.config.checkpoint === undefined) return null;
    const notes = this.#daemon.store.checkpoints.list();
    const ageOf = (isProved: boolean): number | null => {
      const times = notes.filter(({ level }) => (level === "verified") === isProved).map(({ atMs }) => atMs);
      return times.length === 0 ? null : Math.max(0, Math.round(systemNow().wallMs - Math.max(...times)));
    };
    return { ageMs: ageOf(false), provedAgeMs: ageOf(true) };
  }

  #askSome(running: ReadonlyMap<string, string>): void {
    for (const node of this.#readiness.keys()) if (!running.has(node)) this.#readiness.delete(node);
    const { monotonicMs } = systemNow();
    if (monotonicMs - this.#roundMs < ROUND_EVERY_MS) return;
    this.#roundMs = monotonicMs;
    if (this.#turn >= running.size) this.#turn = 0;
    for (const [node, api] of [...running].slice(this.#turn, (this.#turn += ASKED_PER_ROUND))) {
      new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.getReadiness).then(
        (readiness) => this.#readiness.set(node, readiness),
        () => this.#readiness.delete(node), // Membership decides whether the agent is dead.
      );
    }
  }
}

function second(): number {
  return Math.floor(systemNow().monotonicMs / 1000);
}
