/**
 * Follows which workers of the region run, so that answers can say which machines are unreachable. This agent names its own worker in a
 * replicated row.
 */
import { hlcToMs } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { WorkerHealth, type WorkersDown } from "@patina/endpoints";
import { systemNow } from "@patina/system";

/** The parts of a daemon that this reads. */
export interface WorkersInputs extends Pick<Daemon, "nodeId" | "members" | "onEvent" | "write"> {
  readonly store: Pick<Daemon["store"], "members" | "workers"> & {
    readonly owners: { readonly self: { readonly worker: string } };
  };
  readonly log: Pick<Daemon["log"], "debug" | "info">;
}

const LOOK_EVERY_MS = 1000;
/** Between two attempts to name this agent's worker. The first may have to wait until the agent accepts writes. */
const NAME_EVERY_MS = 10_000;
/** A cut has usually lasted less than this when the members behind it are suspected. */
const NOTICED_WITHIN_MS = 5000;

export class Workers {
  readonly #daemon: WorkersInputs;
  readonly #health = new WorkerHealth();
  readonly #listeners = new Set<(workers: readonly string[]) => void>();
  #down: WorkersDown = new Map();
  readonly #cutListeners = new Set<() => void>();
  #cutOffSinceMs: number | undefined;
  #looking: NodeJS.Timeout | undefined;
  #namedAtMs = -Infinity;

  constructor(daemon: WorkersInputs) {
    this.#daemon = daemon;
  }

  get down(): WorkersDown {
    return this.#down;
  }

  /** Calls the listener with the workers that went down or returned. */
  onChanged(listener: (workers: readonly string[]) => void): void {
    this.#listeners.add(listener);
  }

  /** While this agent hears less than half of its region: the time from which it may lack changes. */
  get cutOffSinceMs(): number | undefined {
    return this.#cutOffSinceMs;
  }

  /** Calls the listener when such a time begins or ends. */
  onCutOff(listener: () => void): void {
    this.#cutListeners.add(listener);
  }

  start(): void {
    this.#daemon.onEvent((event) => {
      if (event.kind === "member") this.look();
    });
    this.#looking = setInterval(() => this.look(), LOOK_EVERY_MS);
    this.look();
  }

  stop(): void {
    clearInterval(this.#looking);
  }

  /** Runs every second, and whenever a member's state changes. */
  look(): void {
    const { store, nodeId, log } = this.#daemon;
    const { monotonicMs: nowMs, wallMs } = systemNow();
    const workers = store.workers.all();
    const enlisted = new Set([...store.members.roster(), nodeId]);
    const states = new Map(this.#daemon.members().map(({ nodeId: node, state }) => [node, state]));
    const agents = [...new Set([...enlisted, ...workers.keys()])].map((node) => {
      const state = node === nodeId ? "alive" : states.get(node);
      const gone = store.members.departure(node);
      const departure = gone && { how: gone.how, agoMs: wallMs - hlcToMs(gone.hlc) };
      return { node, worker: workers.get(node), state, departure, isEnlisted: enlisted.has(node) };
    });
    const before = this.#down;
    this.#down = this.#health.look(agents, nowMs);
    const changed = [...new Set([...before.keys(), ...this.#down.keys()])].filter(
      (worker) => before.get(worker) !== this.#down.get(worker),
    );
    if (changed.length > 0) {
      log.info({ workers: changed, down: this.#down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    const present = agents.filter(({ isEnlisted, departure, state }) => isEnlisted && !departure && state !== "left");
    this.#noteCutOff(present.filter(({ state }) => state === "alive").length * 2 < present.length, nowMs);
    if (nowMs - this.#namedAtMs >= NAME_EVERY_MS) this.#nameOwn(nowMs);
  }

  #noteCutOff(isCutOff: boolean, nowMs: number): void {
    if (isCutOff === (this.#cutOffSinceMs !== undefined)) return;
    this.#cutOffSinceMs = isCutOff ? nowMs - NOTICED_WITHIN_MS : undefined;
    for (const listener of this.#cutListeners) listener();
  }

  #nameOwn(nowMs: number): void {
    const { store, nodeId, log } = this.#daemon;
    const naming = store.workers.naming(nodeId, store.owners.self.worker);
    if (naming === undefined) return;
    this.#namedAtMs = nowMs;
    this.#daemon
      .write({ kind: "rows", rows: [naming] })
      .catch((err: unknown) => log.debug({ err }, "cannot name this agent's worker yet"));
  }
}
