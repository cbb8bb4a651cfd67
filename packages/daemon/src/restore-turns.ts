/**
 * Takes a running agent through an operator's restore, by the rules in the backup package's `turns.ts`. Before its
 * restart, the agent awaits its turn. Afterwards, it settles until its peers and their writers have followed.
 *
 * Two generations cannot gossip, so each would take the other for dead. Meanwhile, this class therefore corrects the
 * members and the freshness that the rest of the agent sees, and polls a few peers on their gossip ports.
 */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  type CheckpointService,
  isInLine,
  isOwnTurn,
  type Outstanding,
  type PeerProgress,
  type PendingSwitch,
  placeOf,
  type Restored,
  settlingStep,
  TURN_LIMITS,
} from "@patina/backup";
import { AppError, isUpFor } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { ReplicatedDatabase } from "@patina/database";
import { NO_WORKER } from "@patina/endpoints";
import type { Member } from "@patina/membership";
import { type Agent, type AgentEvent, memberOf } from "@patina/replication";
import type { Credentials } from "@patina/security";
import { monotonicMs, removeDurably, systemNow, writeDurably } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { z } from "zod";
import { askProgress } from "./io/generation-question.js";
import { savePeers } from "./peer-saving.js";

const POLL_MS = 400;
/** Peers can make this agent query the store at most this often. */
const PROMPT_EVERY_MS = 2000;
/** The age that a settling replica reports at first. It is enough to make lookups and links prefer other sources. */
const INITIAL_AGE_MS = 10_000;
/** An agent that returns later than this finds the restore finished. */
const NOTE_VALID_MS = 2 * TURN_LIMITS.settleMs;

/** What an agent leaves for its next start. The file lies beside the data directory, which that start replaces. */
const noteSchema = z.object({
  generation: z.number(),
  atMs: z.number(),
  inTurns: z.boolean(),
  keepLeased: z.boolean(),
  running: z.array(z.string()),
  /** The live leases of the old database, as worker and name. The restored database may lack them. */
  leases: z.array(z.tuple([z.string(), z.string()])),
});
type Note = z.infer<typeof noteSchema>;

interface Replication {
  readonly agent: Agent;
  readonly database: ReplicatedDatabase;
  readonly dataDir: DataDir;
  readonly emit: (event: AgentEvent) => void;
}

interface Surroundings {
  readonly log: Logger;
  readonly role: "regional" | "global";
  readonly security: { readonly credentials: Credentials } | undefined;
  readonly backups: Pick<CheckpointService, "generations"> | undefined;
}

export class RestoreTurns {
  /** Set once the API is open, and the next agent may therefore stop. */
  isServing = false;
  /** Whether this process has started as part of the turns, and so need not catch up with a peer first. */
  hasSwitched = false;
  isAwaitingPeers = false;
  /** While the agent is settling, the monotonic time from which its replica counts as stale. */
  settlingSinceMs: number | undefined;
  readonly #parts: Replication;
  readonly #notePath: string;
  #surroundings: Surroundings | undefined;
  /** Set from the news of a restore until the exit. `freshness` is the last measurement before that news. */
  #turn: { pending: PendingSwitch; isDownloading: boolean; readonly freshness: Agent["freshness"] } | undefined;
  /** The peers that count as alive, whatever gossip says. */
  #expected = new Map<string, Member>();
  /** When this settling agent stopped waiting for the turns of others. */
  #resumedMs: number | undefined;
  #promptedMs = -Infinity;
  #isClosed = false;

  constructor(parts: Replication) {
    this.#parts = parts;
    this.#notePath = `${resolve(parts.dataDir.path)}.switching.json`;
  }

  /** Begins to settle if this start is part of a restore. Call it before anything relies on the replica's state. */
  start(surroundings: Surroundings, restored: Restored | undefined): void {
    this.#surroundings = surroundings;
    const { generation } = this.#parts.database.cluster;
    const { running = [], inTurns = false, keepLeased = false, atMs = 0 } = restored?.operatorRestore ?? {};
    const isRecent = (sinceMs: number): boolean => systemNow().wallMs - sinceMs < NOTE_VALID_MS;
    let note = this.#readNote();
    if (note !== undefined && note.generation > generation) return; // It has started without the store.
    if (note?.generation !== generation || !isRecent(note.atMs)) {
      // An agent that was down at the commit has left no note, but may start while the others are taking turns.
      if (running.length === 0 || !isRecent(atMs)) return this.#removeNote();
      note = this.#writeNote({ generation, running, inTurns, keepLeased });
    }
    this.#expect(note.running);
    this.hasSwitched = note.running.includes(this.#parts.dataDir.identity.nodeId);
    this.isAwaitingPeers = this.hasSwitched && note.inTurns && surroundings.role === "regional";
    this.settlingSinceMs = monotonicMs() - INITIAL_AGE_MS;
    void this.#settle(note);
  }

  close(): void {
    this.#isClosed = true;
  }

  // What the rest of the agent sees.

  get isAwaitingTurn(): boolean {
    return this.#turn !== undefined;
  }

  get isUnrepaired(): boolean {
    if (this.settlingSinceMs === undefined) return false;
    return this.#resumedMs === undefined || monotonicMs() - this.#resumedMs < TURN_LIMITS.hiddenWritesMs;
  }

  get stage(): "downloading" | "waiting" | "settling" | undefined {
    if (this.#turn !== undefined) return this.#turn.isDownloading ? "downloading" : "waiting";
    return this.settlingSinceMs === undefined ? undefined : "settling";
  }

  /** The old generation accepts no more rows, so a replica that was current stays current as its peers leave. */
  get freshness(): Agent["freshness"] {
    return this.#turn?.freshness ?? this.#parts.agent.freshness;
  }

  members(): readonly Member[] {
    const members = this.#parts.agent.members();
    if (this.#expected.size === 0) return members;
    const byNode = new Map([...this.#expected, ...members.map((it) => [it.nodeId, it] as const)]);
    return [...byNode.values()]
      .map((it): Member => (this.#expected.has(it.nodeId) ? { ...it, state: "alive" } : it))
      .sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  }

  /** Responds to a peer's poll. The peer's `generation` is only a reason to look, because the store alone decides. */
  answerPoll(generation: number): string {
    const known = this.#turn?.pending.generation ?? this.#parts.database.cluster.generation;
    if (generation > known && monotonicMs() - this.#promptedMs >= PROMPT_EVERY_MS) {
      this.#promptedMs = monotonicMs();
      this.#surroundings?.backups?.generations
        .check()
        .catch(this.#warning("cannot check the object store for a newer generation"));
    }
    return this.isServing ? (this.stage ?? "settled") : "starting";
  }

  // Before the restart.

  /** Resolves when the agent should exit. If a later restore replaces this one, either call may resolve first. */
  async awaitTurn(pending: PendingSwitch): Promise<void> {
    const { agent, dataDir } = this.#parts;
    const { generation, running, inTurns } = pending;
    const turn = { pending, isDownloading: inTurns, freshness: this.freshness };
    this.#turn = turn;
    this.#expect(running);
    this.#writeNote(pending);
    if (!inTurns) return;

    const { ahead, polled } = placeOf(dataDir.identity.nodeId, running);
    this.#surroundings?.log.warn(
      { generation, ahead },
      "the cluster was restored: this agent awaits its turn to restart",
    );
    void pending
      .download()
      .catch(this.#warning("cannot download the checkpoint in advance: the next start will fetch it"))
      .finally(() => (turn.isDownloading = false));
    const stopwatch = new Stopwatch();
    await savePeers(agent, dataDir);
    while (!this.#isClosed) {
      const seen = await this.#poll(polled, generation);
      const progress = ahead.map((node) => seen.get(node) ?? "absent");
      if (isOwnTurn({ ahead: progress, isDownloading: turn.isDownloading, ...stopwatch.read(progress.join()) })) return;
      await delay(POLL_MS);
    }
  }

  // After the restart.

  async #settle(note: Note): Promise<void> {
    const { polled } = placeOf(this.#parts.dataDir.identity.nodeId, note.running);
    const stopwatch = new Stopwatch();
    const joined = new Set<string>();
    try {
      for (let round = 0; ; round++, await delay(POLL_MS)) {
        const unjoined = polled.filter((node) => !joined.has(node));
        const seen = await this.#poll(unjoined, note.generation);
        if (this.#isClosed || this.isAwaitingTurn) return;
        if (round === 0 && [...seen.values()].includes("settled")) {
          // The others have finished without this agent, which therefore catches up as after any start.
          this.hasSwitched = false;
          for (const node of note.running) joined.add(node);
        }
        for (const node of this.#caughtUpPeers()) joined.add(node);
        const outstanding = [...seen.values()].some(isInLine) ? "turns" : this.#outstanding(note, joined);
        const { elapsedMs, unchangedMs } = stopwatch.read(`${outstanding} ${this.isServing}`);
        if (outstanding !== "turns" && outstanding !== "agents") this.#resumeWrites();
        const step = settlingStep(outstanding, elapsedMs, unchangedMs);
        if (step === "skip-missing") for (const node of note.running) joined.add(node);
        if (step !== "finish") continue;
        this.#surroundings?.log.info({ lastAwaited: outstanding }, "the restored data has settled");
        break;
      }
    } catch (thrown) {
      this.#warning("cannot tell whether the restored data has settled")(thrown);
    }
    this.#finishSettling();
  }

  #resumeWrites(): void {
    this.isAwaitingPeers = false;
    if (this.isServing) this.#resumedMs ??= monotonicMs();
  }

  #caughtUpPeers(): string[] {
    const { agent } = this.#parts;
    const responding = agent.members().filter(({ state }) => isUpFor("work", state));
    return responding.map(({ nodeId }) => nodeId).filter((node) => agent.hasCaughtUpWith(node));
  }

  #outstanding({ running, leases, keepLeased }: Note, joined: ReadonlySet<string>): Outstanding {
    const { agent, database, dataDir } = this.#parts;
    const peers = running.filter((node) => node !== dataDir.identity.nodeId);
    if (peers.some((node) => !joined.has(node))) return "agents";
    if (this.#surroundings?.role === "global") return "rows"; // The regions publish their apps again.
    if (leases.length === 0) return "nothing";
    // An agent's report of expiries is partial until each of its stored leases has been renewed or has expired.
    const { lapses } = agent;
    const isUnrenewed = (node: string): boolean => lapses.asked.has(node) && lapses.completeSinceMs(node) === undefined;
    const isLive = ([worker, name]: Note["leases"][number]): boolean =>
      database.registrars.of(worker).some(({ source, isLapsed }) => source === name && !isLapsed);
    // Kept rows need no repair. Writes have resumed, and the old generation's lists would hide them.
    if (keepLeased && leases.every(isLive)) return "nothing";
    return lapses.own.isPartial || peers.some(isUnrenewed) || !leases.every(isLive) ? "leases" : "rows";
  }

  #finishSettling(): void {
    const { agent, emit } = this.#parts;
    const before = { ...agent.freshness, staleSinceMs: this.settlingSinceMs };
    const missing = this.#expected;
    for (const node of this.#caughtUpPeers()) missing.delete(node);
    this.settlingSinceMs = undefined;
    this.isAwaitingPeers = false;
    this.#expected = new Map();
    this.#removeNote();
    const known = new Map(agent.members().map((it) => [it.nodeId, it]));
    for (const [node, member] of missing)
      emit({ kind: "member", member: known.get(node) ?? { ...member, state: "dead" }, previous: "alive" });
    emit({ kind: "freshness", freshness: agent.freshness, before });
  }

  // Both sides.

  #expect(running: readonly string[]): void {
    const nodes = new Set(running);
    const known = [...this.#parts.dataDir.rememberedPeers().map(memberOf), ...this.members()];
    this.#expected = new Map(known.filter(({ nodeId }) => nodes.has(nodeId)).map((it) => [it.nodeId, it]));
  }

  async #poll(nodes: readonly string[], generation: number): Promise<Map<string, PeerProgress>> {
    const cluster = { name: this.#parts.database.cluster.name, generation };
    const polls = nodes.map(async (node): Promise<[string, PeerProgress]> => {
      const address = this.#expected.get(node)?.address;
      if (address === undefined) return [node, "absent"];
      return [node, await askProgress(address, cluster, this.#surroundings?.security?.credentials)];
    });
    return new Map(await Promise.all(polls));
  }

  /** A failure must not keep the agent in a generation that has ended, so it is only logged. */
  #writeNote({ generation, running, inTurns, keepLeased }: Omit<PendingSwitch, "download">): Note {
    const { workers, registrars } = this.#parts.database;
    const note: Note = { generation, inTurns, keepLeased, atMs: systemNow().wallMs, running: [...running], leases: [] };
    try {
      const names = workers.all();
      for (const worker of [NO_WORKER, ...running.flatMap((node) => names.get(node) ?? [])])
        for (const { source, isLapsed } of registrars.of(worker)) if (!isLapsed) note.leases.push([worker, source]);
      writeDurably(this.#notePath, JSON.stringify(note));
    } catch (thrown) {
      this.#warning("cannot save the progress of the restore")(thrown);
    }
    return note;
  }

  #readNote(): Note | undefined {
    try {
      if (existsSync(this.#notePath)) return noteSchema.parse(JSON.parse(readFileSync(this.#notePath, "utf8")));
    } catch (thrown) {
      this.#warning("cannot read the progress of the restore")(thrown);
    }
    return undefined;
  }

  #removeNote(): void {
    try {
      removeDurably(this.#notePath);
    } catch (thrown) {
      this.#warning("cannot delete the progress of the restore")(thrown);
    }
  }

  #warning(message: string): (err: unknown) => void {
    return (err) => this.#surroundings?.log.warn({ err }, message);
  }
}

export function awaitingTurnError(): AppError {
  return new AppError("not-ready", "the cluster is being restored, and its agents are restarting in turns", {
    hint: "Try again in a few seconds. Writes normally resume within three minutes.",
  });
}

/** Measures the time since its creation, and since an observation last changed. */
class Stopwatch {
  readonly #startMs = monotonicMs();
  #changedMs = this.#startMs;
  #observation: string | undefined;

  read(observation: string): { elapsedMs: number; unchangedMs: number } {
    const nowMs = monotonicMs();
    if (observation !== this.#observation) this.#changedMs = nowMs;
    this.#observation = observation;
    return { elapsedMs: nowMs - this.#startMs, unchangedMs: nowMs - this.#changedMs };
  }
}
