/**
 * Computes upper bounds on how far out of date this agent's replica is. Responses report the result as their age, so
 * that clients can decide whether to trust them. `catchUpLagMs` covers an agent that has not caught up with its peers,
 * `staleMsOf` a running agent that has stopped receiving changes, and `LateWorkers` the rows of single workers.
 */
import { hlcToMs, type Now } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { MachineRow } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import type { WorkerLiveness } from "./worker-liveness.ts";

interface AgeInputs extends Pick<Daemon, "replica"> {
  readonly database: Pick<Daemon["database"], "highWater">;
}

/**
 * Returns 0 once the agent has caught up. Otherwise, as after downtime or when a newer process has taken over its node
 * id, returns the age of the newest change in the replica (`highWater`).
 */
export function catchUpLagMs({ database, replica }: AgeInputs, now = systemNow): number {
  if (!replica.is("behind")) return 0;
  return Math.max(1, Math.ceil(now().wallMs - hlcToMs(database.highWater())));
}

/** How long the replica has been stale, or 0 while it is up to date with most of its region. */
export function staleMsOf({ replica }: Pick<Daemon, "replica">, now = systemNow): number {
  return msSince(replica.staleSinceMs, now);
}

/** Calls the listener when the replica becomes stale, and when it stops being stale. */
export function onStalenessToggled(daemon: Pick<Daemon, "replica" | "onEvent">, listener: () => void): void {
  let wasStale = daemon.replica.is("stale");
  daemon.onEvent(() => {
    if (wasStale === daemon.replica.is("stale")) return;
    wasStale = !wasStale;
    listener();
  });
}

/**
 * The time since a monotonic instant, or 0 without one. An instant always gives at least 1, because 0 means "up to
 * date".
 */
function msSince(atMs: number | undefined, now = systemNow): number {
  return atMs === undefined ? 0 : Math.max(1, Math.ceil(now().monotonicMs - atMs));
}

interface LateWorkersInputs extends Pick<Daemon, "freshness" | "members" | "replica"> {
  readonly database: Pick<Daemon["database"], "members" | "workers">;
}

/** A departure is recorded, or a death declared, at most this long after the last contact in a small region. */
const TIME_TO_NOTICE_MS = 15_000;

/**
 * Tracks the workers that get traffic, but whose latest writes have not reached this agent. If iad-2's writes are 30 s
 * late, lookups report that age for every app with a machine on iad-2.
 */
export class LateWorkers {
  readonly #daemon: LateWorkersInputs;
  readonly #doubtedHosts: WorkerLiveness["doubtedHosts"];
  /** For each late worker, the monotonic time up to which this agent has all its writes. */
  #completeUntilMs: ReadonlyMap<string, number> = new Map();
  /** The same for the late members that gossip reaches, by node id. */
  #lateMembers: ReadonlyMap<string, number> = new Map();

  constructor(daemon: LateWorkersInputs, doubtedHosts: WorkerLiveness["doubtedHosts"]) {
    this.#daemon = daemon;
    this.#doubtedHosts = doubtedHosts;
  }

  /** Updates the set of late workers, and returns the workers whose entry has changed. Call it every second. */
  refresh(now = systemNow): string[] {
    const { database, replica } = this.#daemon;
    // If the whole replica is stale, all apps already report its age. Following the late members would only make the
    // caller read their apps again for nothing.
    if (!replica.is("stale")) this.#lateMembers = this.#findLateMembers();
    const before = this.#completeUntilMs;
    const late = new Map<string, number>();
    for (const [node, atMs] of [...this.#lateMembers, ...this.#lastWritesOfDoubted(now())]) {
      const worker = database.workers.all().get(node);
      if (worker !== undefined) late.set(worker, Math.min(atMs, late.get(worker) ?? Infinity));
    }
    this.#completeUntilMs = late;
    return [...new Set([...before.keys(), ...late.keys()])].filter((it) => before.get(it) !== late.get(it));
  }

  /** A dead worker's machines are not listed, so its missing writes must not increase the age of any list. */
  #findLateMembers(): Map<string, number> {
    const { late } = this.#daemon.freshness;
    if (late.size === 0) return new Map();
    const notDead = new Set(this.#daemon.members().flatMap(({ nodeId, state }) => (state === "dead" ? [] : nodeId)));
    return new Map([...late].filter(([node]) => notDead.has(node)));
  }

  /** A doubted host's machines are listed, and their rows may be much older than the rest of a stale replica. */
  #lastWritesOfDoubted({ monotonicMs, wallMs }: Now): [node: string, atMs: number][] {
    const { freshness, database } = this.#daemon;
    return [...this.#doubtedHosts()].map(([node, unreachableSinceMs]) => {
      // Lag is no longer measured once a departure is recorded. Rounding keeps the result the same in each second.
      const hlc = database.members.departure(node)?.hlc;
      const departedMs = hlc === undefined ? Infinity : wholeSeconds(monotonicMs - wallMs) + hlcToMs(hlc);
      return [node, freshness.late.get(node) ?? Math.min(unreachableSinceMs, departedMs) - TIME_TO_NOTICE_MS];
    });
  }

  /**
   * Returns the late workers among those of `machines`, and the age of the most outdated worker's rows. `columns` are
   * the columns that hold a worker name.
   */
  of(
    machines: readonly MachineRow[],
    columns: readonly string[],
    now?: () => Now,
  ): { workers: string[]; ageMs: number } {
    const workers = [...this.#completeUntilMs.keys()]
      .filter((worker) => machines.some((row) => columns.some((column) => String(row[column]) === worker)))
      .sort();
    return { workers, ageMs: Math.max(0, ...workers.map((worker) => msSince(this.#completeUntilMs.get(worker), now))) };
  }
}

function wholeSeconds(ms: number): number {
  return Math.floor(ms / 1000) * 1000;
}
