/**
 * A few real agents with their disks, connected by queues. Only actions that take no time happen on their own. All others are
 * steps that the explorer chooses (`steps.ts`). `check.ts` has the checks of the healed world.
 */
import { Agent, type Effect, type Input } from "@patina/replication";
import { must, type NodeId, type Now, TrustedClock, type Write, type WriteOutcome } from "@patina/base";
import type { Member, MemberState } from "@patina/membership";
import { type AcknowledgedWrite, acknowledge, markLate, type WrittenText } from "./acknowledged.ts";
import { exploredConfig, FixedRng, syncTarget } from "./controlled-chance.ts";
import type { OpenStore, Saved, ExploredStore } from "./explored-store.ts";

const HOUR_MS = 3_600_000;
const WALL_MS = 1_700_000_000_000;
const STEPS_MAX = 20_000;
/**
 * The first frames of a stream are delivered at once, since their order leaves no choice. Receivers may ignore types from
 * `START` on.
 */
const [HELLO, START] = [0, 128];

export interface NodeState {
  readonly i: number;
  readonly id: NodeId;
  readonly address: string;
  databases: number;
  boot: number;
  isUp: boolean;
  /** A change waits until the clock reaches its stamp. */
  isDue: boolean;
  /** Its host has not been added yet, or is gone for good. */
  absence: "spare" | "retired" | undefined;
  database: ExploredStore | undefined;
  agent: Agent | undefined;
  disk: Saved | undefined;
  /** A copy of the disk that was saved earlier. */
  copy: Saved | undefined;
  hasLostDisk: boolean;
  /** The tag of row `a` that a client has read. */
  tag: string | undefined;
  redials: ReadonlySet<number>;
  /** A hash of the node's state, until it changes. */
  fingerprint: { readonly text: string; readonly nowMs: number; readonly hasFuture: boolean } | undefined;
}

interface QueuedFrame {
  readonly stream: string;
  readonly bytes: Uint8Array;
}

/** Copied field by field, so its fields cannot be private (`#`). */
export class World {
  nodes: NodeState[] = [];
  /** Frames on their way in order, by direction: `0>1`. */
  queues = new Map<string, readonly QueuedFrame[]>();
  ends = new Map<string, { readonly to: number; readonly stream: string }>();
  cut = new Set<string>();
  nowMs = 1_000_000;
  wallMs = WALL_MS;
  /** By node, how far its wall clock is ahead. */
  aheadMs: readonly number[] = [];
  boots = 1;
  acknowledged: readonly AcknowledgedWrite[] = [];
  events: readonly string[] = [];
  /** How often each kind of step was taken. */
  used: Readonly<Record<string, number>> = {};
  outcomes: readonly WriteOutcome[] = [];
  /** Writes without an answer, by ticket. */
  unanswered: ReadonlyMap<number, { readonly by: number; readonly written: readonly WrittenText[] }> = new Map();
  tickets = 0;
  /** Counts the written texts, which makes each one unique. */
  texts = 0;
  image: Saved | undefined;
  /** Delivers everything between two members as one step. */
  isAtomic = false;
  pending: [number, number, Input][] = [];
  owned = new Set<number>();
  readonly open: OpenStore;
  readonly copyNode: ((node: NodeState) => NodeState) | undefined;

  constructor(
    { members, spare = 0 }: { members: number; spare?: number },
    open: OpenStore,
    copyNode?: (node: NodeState) => NodeState,
  ) {
    this.open = open;
    this.copyNode = copyNode;
    for (let i = 0; i < members + spare; i++) this.nodes.push(newNode(i));
    for (let i = 0; i < members; i++) this.start(i);
  }

  /** Returns the node for changes, as a copy if another world shares it. */
  own(i: number): NodeState {
    if (this.copyNode !== undefined && !this.owned.has(i)) {
      this.owned.add(i);
      this.nodes[i] = this.copyNode(must(this.nodes[i], "a node"));
    }
    const node = must(this.nodes[i], "a node");
    node.fingerprint = undefined;
    return node;
  }

  /** A wrong clock has jumped, and its agent has found no witness, which is the worst case. */
  now(i: number): Now {
    const right = { monotonicMs: this.nowMs, wallMs: this.wallMs };
    const [clock, host] = [new TrustedClock(right), { ...right, wallMs: this.wallMs + (this.aheadMs[i] ?? 0) }];
    clock.followHost(host);
    return clock.read(host);
  }

  storeOf(i: number): ExploredStore {
    return must(this.nodes[i]?.database, "the store of a running node");
  }

  start(i: number): void {
    const node = this.own(i);
    node.boot = ++this.boots;
    const database = this.open({ node: i, saved: node.disk, databases: node.databases });
    Object.assign(node, { database, isUp: true, isDue: false, absence: undefined });
    const others = this.nodes.filter((it) => it.i !== i);
    const self = { nodeId: node.id, boot: node.boot, address: node.address, meta: { api: "" } };
    const seeds = others.map(({ address }) => address);
    node.agent = new Agent({
      cluster: database.cluster,
      self,
      seeds,
      database,
      config: exploredConfig,
      rng: new FixedRng(),
    });
    this.give(i, { kind: "start" });
    for (const other of others) {
      if (!other.isUp) continue;
      this.give(i, { kind: "member", member: memberOf(other, "alive"), previous: undefined });
      this.give(other.i, { kind: "member", member: memberOf(node, "alive"), previous: "dead" });
    }
    this.run();
  }

  /** Ends the process, and sets what is on its disk afterwards. */
  end(i: number, disk: (database: ExploredStore) => Saved | undefined, state: "dead" | "left" = "dead"): void {
    const node = this.own(i);
    const database = this.storeOf(i);
    this.unanswered = new Map([...this.unanswered].filter(([, { by }]) => by !== i)); // Its clients lose their connections.
    node.databases = Math.max(node.databases, database.databases);
    node.disk = disk(database);
    database.close();
    Object.assign(node, { isUp: false, agent: undefined, database: undefined });
    for (const other of this.nodes) if (other.i !== i) this.closeBetween(i, other.i);
    for (const other of this.nodes) {
      if (other.isUp) this.give(other.i, { kind: "member", member: memberOf(node, state), previous: "alive" });
    }
    this.run();
  }

  closeBetween(i: number, j: number): void {
    for (const [key, end] of [...this.ends]) {
      const from = Number(key.split("/")[0]);
      if (!((from === i && end.to === j) || (from === j && end.to === i))) continue;
      this.ends.delete(key);
      const stream = key.slice(key.indexOf("/") + 1);
      if (this.nodes[from]?.isUp === true) this.give(from, { kind: "stream-closed", stream, reason: "cut" });
    }
    this.queues.delete(`${i}>${j}`);
    this.queues.delete(`${j}>${i}`);
  }

  isCut(i: number, j: number): boolean {
    return this.cut.has(linkOf(i, j));
  }

  give(i: number, input: Input): void {
    this.pending.push([i, must(this.nodes[i], "a node").boot, input]);
  }

  /** Handles everything that takes no time. */
  run(): void {
    for (let steps = 0; ; steps++) {
      const next = this.pending.shift();
      if (next === undefined) return;
      if (steps > STEPS_MAX) throw new Error("a loop that never rests");
      const [i, boot, input] = next;
      const current = must(this.nodes[i], "a node");
      if (!current.isUp || current.boot !== boot) continue;
      const node = this.own(i);
      const agent = must(node.agent, "a running agent");
      for (const effect of agent.handle(input, this.now(i))) this.perform(i, effect);
    }
  }

  /** Submits one transaction. After a restart its outcome may come later, since writes wait then. */
  submit(i: number, write: Write, written: readonly WrittenText[] = []): WriteOutcome | undefined {
    const ticket = ++this.tickets;
    const before = this.outcomes.length;
    this.unanswered = new Map(this.unanswered).set(ticket, { by: i, written });
    this.own(i);
    this.give(i, { kind: "write", writes: [{ ticket, write }] });
    this.run();
    return this.outcomes[before];
  }

  /** Advances all clocks. */
  pass(ms: number): void {
    this.nowMs += ms;
    this.wallMs += ms;
    for (const { i, isUp, isDue } of this.nodes) {
      if (!isUp) continue;
      if (isDue) {
        this.own(i).isDue = false;
        this.give(i, { kind: "wake", timer: { kind: "due" } });
      }
      this.give(i, { kind: "wake", timer: { kind: "sync" } }); // Compares with no peer, since that is a step of its own.
    }
    this.run();
    for (const { database } of this.nodes) database?.housekeep();
    this.noteLate();
  }

  /** Lets `i` compare its data with `j`. */
  sync(i: number, j: number): void {
    this.nowMs += 3000;
    this.wallMs += 3000;
    syncTarget.node = must(this.nodes[j], "a node").id;
    this.give(i, { kind: "wake", timer: { kind: "sync" } });
    this.run();
    syncTarget.node = undefined;
    this.nodes[i]?.database?.housekeep();
    this.noteLate();
  }

  private noteLate(): void {
    for (const { database } of this.nodes)
      if (database !== undefined) this.acknowledged = markLate(this.acknowledged, database);
  }

  deliver(i: number, j: number): boolean {
    const key = `${i}>${j}`;
    const [first, ...rest] = this.queues.get(key) ?? [];
    if (first === undefined) return false;
    if (rest.length === 0) this.queues.delete(key);
    else this.queues.set(key, rest);
    this.give(j, { kind: "stream-frame", ...first });
    this.run();
    return true;
  }

  deliverAll(): void {
    for (let frames = 0; ; frames++) {
      const key = this.queues.keys().next().value;
      if (key === undefined) return;
      if (frames > 4000) throw new Error("frames without end");
      const [i = 0, j = 0] = key.split(">").map(Number);
      this.deliver(i, j);
    }
  }

  private perform(i: number, effect: Effect): void {
    const node = this.own(i);
    switch (effect.kind) {
      case "wake":
        return this.wakeLater(node, effect.timer);
      case "event": {
        const { event } = effect;
        if (event.kind === "refused") throw new Error(`refused: ${event.reason}`);
        if (event.kind !== "member" && event.kind !== "changed")
          this.events = [...this.events, `${i}:${event.kind === "merge" ? `merge-${event.reason}` : event.kind}`];
        return;
      }
      case "outcome":
        return this.onOutcome(i, effect.ticket, effect.outcome);
      case "open-stream": {
        const j = this.nodes.findIndex(({ address }) => address === effect.address);
        if (this.isCut(i, j) || this.nodes[j]?.isUp !== true) {
          return this.give(i, { kind: "stream-closed", stream: effect.stream, reason: "no way" });
        }
        const other = `in-${i}.${node.boot}-${effect.stream}`;
        this.ends.set(`${i}/${effect.stream}`, { to: j, stream: other });
        this.ends.set(`${j}/${other}`, { to: i, stream: effect.stream });
        this.give(i, { kind: "stream-opened", stream: effect.stream, direction: "out" });
        return this.give(j, { kind: "stream-opened", stream: other, direction: "in" });
      }
      case "send": {
        const end = this.ends.get(`${i}/${effect.stream}`);
        if (end === undefined) return;
        this.give(i, { kind: "stream-flushed", stream: effect.stream, bytes: effect.bytes.length });
        const frame = { stream: end.stream, bytes: effect.bytes };
        const type = effect.bytes[0];
        if (type === HELLO || type === START) return this.give(end.to, { kind: "stream-frame", ...frame });
        const key = `${i}>${end.to}`;
        return void this.queues.set(key, [...(this.queues.get(key) ?? []), frame]);
      }
      case "close-stream": {
        const end = this.ends.get(`${i}/${effect.stream}`);
        if (end === undefined) return;
        this.ends.delete(`${i}/${effect.stream}`);
        this.ends.delete(`${end.to}/${end.stream}`);
        this.give(end.to, { kind: "stream-closed", stream: end.stream, reason: "closed" });
        return this.give(i, { kind: "stream-closed", stream: effect.stream, reason: effect.reason });
      }
      case "heard":
      case "unreachable":
    }
  }

  private wakeLater(node: NodeState, timer: Extract<Effect, { kind: "wake" }>["timer"]): void {
    if (timer.kind === "due") node.isDue = true;
    if (["flush", "apply", "answer", "links"].includes(timer.kind)) this.give(node.i, { kind: "wake", timer });
    if (timer.kind !== "redial") return;
    const j = this.nodes.findIndex(({ id }) => id === timer.node);
    if (!this.isCut(node.i, j) && this.nodes[j]?.isUp === true) this.give(node.i, { kind: "wake", timer });
    else node.redials = new Set([...node.redials, j]);
  }

  private onOutcome(by: number, ticket: number, outcome: WriteOutcome): void {
    this.outcomes = [...this.outcomes, outcome];
    const written = this.unanswered.get(ticket)?.written ?? [];
    this.unanswered = new Map([...this.unanswered].filter(([it]) => it !== ticket));
    if (!outcome.ok || outcome.change === undefined) return;
    // Deleting a missing row is not a write.
    const made = written.filter(
      ({ key, text }) => text !== undefined || outcome.rows.some((row) => row.key[0] === key),
    );
    this.acknowledged = acknowledge(this.acknowledged, this.storeOf(by), outcome.change, made);
    this.noteLate();
  }
}

/** Long enough to evict a member. */
export const DAY_MS = 25 * HOUR_MS;
/** Long enough to forget a deletion. */
export const QUIET_MS = 3 * HOUR_MS;

export function linkOf(i: number, j: number): string {
  return i < j ? `${i}-${j}` : `${j}-${i}`;
}

function newNode(i: number): NodeState {
  const id = (i + 1).toString(16).padStart(32, "0");
  const nothing = {
    database: undefined,
    agent: undefined,
    disk: undefined,
    copy: undefined,
    tag: undefined,
    fingerprint: undefined,
  };
  return {
    i,
    id,
    address: `n${i}`,
    absence: "spare",
    databases: 0,
    boot: 0,
    isUp: false,
    isDue: false,
    hasLostDisk: false,
    redials: new Set(),
    ...nothing,
  };
}

function memberOf({ id, boot, address }: NodeState, state: MemberState): Member {
  return { nodeId: id, boot, incarnation: 0, state, address, meta: { api: "" } };
}
