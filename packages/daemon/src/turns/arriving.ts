/** The stage in which an agent has started with the restored data, and settles until its peers and writers follow. */
import { setTimeout as delay } from "node:timers/promises";
import {
  advanceSettling,
  beginSettling,
  canCombine,
  type Outstanding,
  type Place,
  placeOf,
  type Settling,
  type Sighting,
  stands,
  TURN_LIMITS,
} from "@patina/backup";
import { isUpFor } from "@patina/base";
import { NO_WORKER } from "@patina/endpoints";
import type { Member } from "@patina/membership";
import { monotonicMs } from "@patina/system";
import { PeerPolls } from "./peer-polls.ts";
import { missingSinceMs, type Note } from "./switching-note.ts";
import { DECIDE_EVERY_MS, membersAmong, type Presumed, type TurnContext } from "./turn-context.ts";

/** Each decision goes through all members, so an agent of a larger cluster decides less often. */
const SEVERAL_LINES_DECIDE_EVERY_MS = 400;

export class Arriving {
  readonly isCombining: boolean;
  readonly #context: TurnContext;
  readonly #note: Note;
  readonly #known: ReadonlyMap<string, Member>;
  readonly #peers: readonly string[];
  readonly #place: Place;
  readonly #polls: PeerPolls;
  /** Whether this agent was running at the commit. */
  readonly #wasRunning: boolean;
  readonly #refusesWritesAtFirst: boolean;
  readonly #mayServe = Promise.withResolvers<void>();
  #state: Settling;
  /** Since when clients have been able to write. */
  #resumedMs: number | undefined;
  #isStopped = false;

  constructor(context: TurnContext, note: Note) {
    const self = context.dataDir.identity.nodeId;
    const { running, inTurns, keepLeased, leases } = note;
    this.#context = context;
    this.#note = note;
    this.#known = context.knownPeers();
    this.#peers = running.filter((node) => node !== self);
    this.#place = placeOf(self, running);
    const missing = Object.entries(missingSinceMs(note)).map(([node, sinceMs]): [string, Sighting] => [
      node,
      { progress: "silent", first: "silent", sinceMs, isFromLastProcess: true },
    ]);
    this.#polls = new PeerPolls(context, note, Object.fromEntries(missing));
    this.#wasRunning = running.includes(self);
    this.#refusesWritesAtFirst = this.#wasRunning && inTurns && context.role === "regional";
    const hasKubernetesLease = leases.some(([worker]) => worker === NO_WORKER);
    this.isCombining =
      this.#refusesWritesAtFirst && canCombine({ agents: running.length, keepLeased, hasKubernetesLease });
    this.#state = beginSettling(this.#peers, monotonicMs());
  }

  get startedMs(): number {
    return this.#state.startedMs;
  }

  /** Whether this process has started as part of the turns, and so need not catch up with a peer first. */
  get hasSwitched(): boolean {
    return this.#wasRunning && !this.#state.isLate;
  }

  /** This also stops the leases' clock, which must not run before their holders can reconnect. */
  get isAwaitingPeers(): boolean {
    return this.#refusesWritesAtFirst && this.#resumedMs === undefined;
  }

  get isUnrepaired(): boolean {
    return this.#resumedMs === undefined || monotonicMs() - this.#resumedMs < TURN_LIMITS.hiddenWritesMs;
  }

  /** The workers that have yet to bring their leased rows, although writes have resumed. */
  get awaitedWorkers(): string[] {
    if (!this.isCombining || !this.#state.acceptsWrites) return [];
    const names = this.#context.database.workers.all();
    return this.#state.awaited.flatMap((node) => names.get(node) ?? []);
  }

  get presumed(): Presumed {
    const lost = new Set(this.#state.lost);
    const expected = this.#peers.filter((node) => !lost.has(node));
    return { alive: membersAmong(expected, this.#known), dead: membersAmong([...lost], this.#known) };
  }

  /** Also resolves after `stop`. */
  async untilMayServe(): Promise<void> {
    return this.#mayServe.promise;
  }

  /** Resolves to true when the agent has settled, and to false after `stop`. */
  async run(isServing: () => boolean): Promise<boolean> {
    const isOneLine = this.#note.running.length <= TURN_LIMITS.lineLength;
    while (!this.#isStopped) {
      this.#decide(isServing());
      if (this.#state.isFinished) {
        const { outstanding: lastAwaited, lost } = this.#state;
        this.#context.log.info({ lastAwaited, lost }, "the restored data has settled");
        return true;
      }
      await delay(isOneLine ? DECIDE_EVERY_MS : SEVERAL_LINES_DECIDE_EVERY_MS);
    }
    return false;
  }

  stop(): void {
    this.#isStopped = true;
    this.#polls.stop();
    this.#mayServe.resolve();
  }

  #decide(isServing: boolean): void {
    const { agent } = this.#context;
    const nowMs = monotonicMs();
    const peers = this.#polls.sightings;
    const responding = agent.members().filter(({ state }) => isUpFor("work", state));
    const caughtUp = new Set(responding.map(({ nodeId }) => nodeId).filter((node) => agent.hasCaughtUpWith(node)));
    const { isCombining } = this;
    const writers = (lost: readonly string[]): Exclude<Outstanding, "agents"> => this.#writers(lost);
    const facts = { nowMs, place: this.#place, peers, caughtUp, isCombining, isServing, writers };
    this.#state = advanceSettling(this.#state, facts);
    if (this.#state.mayServe) this.#mayServe.resolve();
    if (this.#state.acceptsWrites && isServing) this.#resumedMs ??= nowMs;
    // A peer that has joined is polled until it has said whether it combines the lists.
    const unjoined = new Set(this.#state.unjoined);
    const targets = this.#place.polled.filter((node) => unjoined.has(node) || !stands(peers[node], "back"));
    this.#polls.setTargets(targets, this.#known);
    this.#context.onDecided();
  }

  #writers(lost: readonly string[]): Exclude<Outstanding, "agents"> {
    const { agent, database, role } = this.#context;
    if (role === "global") return "rows"; // The regions publish their apps again.
    const names = database.workers.all();
    const lostWorkers = new Set(lost.map((node) => names.get(node)));
    const leases = this.#note.leases.filter(([worker]) => !lostWorkers.has(worker));
    if (leases.length === 0) return "nothing";
    // An agent's report of expiries is partial until each of its stored leases has been renewed or has expired.
    const { lapses } = agent;
    const isUnrenewed = (node: string): boolean => lapses.asked.has(node) && lapses.completeSinceMs(node) === undefined;
    const isLive = ([worker, name]: Note["leases"][number]): boolean =>
      database.registrars.of(worker).some(({ source, isLapsed }) => source === name && !isLapsed);
    // Kept rows need no repair. Writes have resumed, and the old generation's lists would hide them.
    if (this.#note.keepLeased && leases.every(isLive)) return "nothing";
    return lapses.own.isPartial || this.#peers.some(isUnrenewed) || !leases.every(isLive) ? "leases" : "rows";
  }
}
