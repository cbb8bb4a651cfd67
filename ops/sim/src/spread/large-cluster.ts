/**
 * Measures how changes spread among up to a thousand agents in virtual time. The agents and the codec are those of production,
 * and the store is a model. Streams have delays, and stall now and then, as TCP does after a lost packet. Some members are dead
 * but not yet detected: streams to them open and swallow everything.
 */
import {
  Agent,
  type AgentConfig,
  defaultAgentConfig,
  type Effect,
  type Freshness,
  type Input,
} from "@patina/replication";
import { cluster, idOf, ModelDatabase } from "@patina/replication/testing";
import { type NodeId, type Now, Rng, type Write } from "@patina/base";
import { decodeFrame } from "@patina/gossip";
import { EventQueue } from "../world/event-queue.ts";

export interface LargeClusterOptions {
  readonly nodes: number;
  /** Share of members that died undetected before the first change. */
  readonly deadShare: number;
  /** Share of frames that are held up, with all frames behind them on the stream. */
  readonly stallProbability: number;
  readonly seed: number;
}

export interface SpreadFigures {
  readonly changes: number;
  /** Pairs of a change and a living member other than its origin. */
  readonly deliveries: number;
  readonly missing: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  /** How often a change arrives at a member, on average. */
  readonly copies: number;
  /** Streams per member, including those it accepted. */
  readonly streamsPerNode: number;
}

type Event = { readonly node: number; readonly input: Input } | { readonly write: number };

interface Node {
  readonly agent: Agent;
  readonly database: ModelDatabase;
  readonly isDead: boolean;
  /** The other ends of its streams. */
  readonly ends: Map<string, { readonly to: number; readonly stream: string }>;
  /** When the last frame of each stream arrives, since a stream keeps its order. */
  readonly arrivesMs: Map<string, number>;
}

const EPOCH_MS = 1_790_000_000_000;
const SETTLE_MS = 1500;
const FIRST_TURN_MS = 14_000;
const WRITE_EVERY_MS = 25;
const DRAIN_MS = 1500;
const WIRE_MS = [0.2, 0.8] as const;
const LOOP_MS = [0.3, 2.3] as const;
const STALL_MS = [50, 250] as const;

export class LargeCluster {
  readonly #options: LargeClusterOptions;
  readonly #rng: Rng;
  readonly #queue = new EventQueue<Event>();
  readonly #nodes: Node[];
  readonly #written = new Map<string, { readonly atMs: number; readonly seen: Map<number, number> }>();
  /** By stream, what waits for `heal`. Nothing overtakes a frame that is held. */
  readonly #held = new Map<
    string,
    { readonly index: number; readonly stream: string; readonly frames: Uint8Array[] }
  >();
  /** Whether the network drops a frame of this size, however often TCP sends it. */
  holds: ((from: number, to: number, bytes: number) => boolean) | undefined;
  #copies = 0;
  #nowMs = 0;

  constructor(options: LargeClusterOptions, config: AgentConfig = defaultAgentConfig) {
    this.#options = options;
    this.#rng = new Rng(options.seed);
    const dead = new Set(this.#rng.shuffle(Array.from({ length: options.nodes }, (_, i) => i)));
    const isDead = [...dead].map((i) => i < options.nodes * options.deadShare);
    this.#nodes = isDead.map((each, i) => {
      const database = new ModelDatabase(i);
      const rng = this.#rng.fork();
      const self = { nodeId: idOf(i), boot: 1, address: String(i) };
      const agent = new Agent({ cluster, self, seeds: [], database, config, rng });
      return { agent, database, isDead: each, ends: new Map(), arrivesMs: new Map() };
    });
  }

  /** Connects all members, then writes this many changes of some 300 bytes, one at a time. */
  run(changes: number): SpreadFigures {
    this.#meet();
    this.#runUntil(SETTLE_MS);
    for (let i = 0; i < changes; i++) this.#queue.push(SETTLE_MS + i * WRITE_EVERY_MS, { write: i });
    this.#runUntil(SETTLE_MS + changes * WRITE_EVERY_MS + DRAIN_MS);
    return this.#figures();
  }

  /** Writes one change, and returns how many members know after this time that all of them hold it. */
  stableAfter(forMs: number, hasManyTombstones = true): number {
    const copies = this.#nodes.map(({ database }) => database.origin);
    for (const { database } of this.#nodes) {
      database.members = { ...database.members, copies: () => copies };
      database.isDurable = true;
      database.deletions.areMany = () => hasManyTombstones;
    }
    this.#meet();
    this.#runUntil(SETTLE_MS);
    this.#write(0);
    this.#runUntil(SETTLE_MS + forMs);
    return this.#nodes.filter(({ database }) => database.stable.some(({ heads }) => heads.size > 0)).length;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Connects all members, and lets each ask every other that it has a stream to. */
  begin(): void {
    const voters = this.#nodes.map((_, index) => idOf(index));
    for (const { database } of this.#nodes) database.members = { ...database.members, voters: () => voters };
    this.#meet();
    this.#runUntil(FIRST_TURN_MS);
  }

  runFor(ms: number): void {
    this.#runUntil(this.#nowMs + ms);
  }

  /** Returns whether a member has the change. */
  writeAt(index: number, bytes: number): (index: number) => boolean {
    const seen = this.#write(this.#written.size, index, bytes);
    return (at) => seen.has(at);
  }

  freshnessAt(index: number): Freshness {
    return (this.#nodes[index] as Node).agent.freshness;
  }

  hasCaughtUp(index: number, withNode: NodeId, untilMs: number): boolean {
    return (this.#nodes[index] as Node).agent.hasCaughtUpWith(withNode, untilMs);
  }

  /** Tells each member what its membership would. */
  declare(state: "alive" | "dead", concerns: (index: number, other: number) => boolean): void {
    for (const index of this.#nodes.keys())
      for (const other of this.#nodes.keys()) if (concerns(index, other)) this.#introduce(index, other, state, true);
  }

  heal(): void {
    const held = [...this.#held.values()];
    this.holds = undefined;
    this.#held.clear();
    for (const { index, stream, frames } of held) for (const bytes of frames) this.#send(index, stream, bytes);
  }

  #meet(): void {
    for (const [index, { agent }] of this.#nodes.entries()) {
      this.#perform(index, agent.handle({ kind: "start" }, this.#now));
      for (const other of this.#nodes.keys()) if (other !== index) this.#introduce(index, other, "alive");
    }
  }

  #introduce(index: number, other: number, state: "alive" | "dead", isKnown = false): void {
    const member = { nodeId: idOf(other), boot: 1, incarnation: 0, state, address: String(other), meta: { api: "" } };
    const previous = isKnown ? ({ alive: "dead", dead: "alive" } as const)[state] : undefined;
    this.#perform(index, (this.#nodes[index] as Node).agent.handle({ kind: "member", member, previous }, this.#now));
  }

  #runUntil(endMs: number): void {
    for (let next = this.#queue.pop(); next !== undefined; next = this.#queue.pop()) {
      if (next.atMs > endMs) {
        this.#queue.push(next.atMs, next.item);
        break;
      }
      this.#nowMs = next.atMs;
      if ("write" in next.item) this.#write(next.item.write);
      else this.#step(next.item.node, next.item.input);
    }
    this.#nowMs = endMs;
  }

  /** Returns when each member got the change. */
  #write(serial: number, writer?: number, bytes = 280): ReadonlyMap<number, number> {
    const living = this.#nodes.flatMap(({ isDead }, index) => (isDead ? [] : [index]));
    const index = writer ?? this.#rng.pick(living) ?? 0;
    const values = { id: `k${serial}`, value: "x".repeat(bytes) };
    const write: Write = { kind: "rows", rows: [{ table: "t", values }] };
    const node = this.#nodes[index] as Node;
    const effects = node.agent.handle({ kind: "write", writes: [{ ticket: serial, write }] }, this.#now);
    const outcome = effects.find((effect) => effect.kind === "outcome")?.outcome;
    if (outcome?.ok !== true || outcome.change === undefined) throw new Error("a write that was not taken");
    const seen = new Map([[index, this.#nowMs]]);
    this.#written.set(idOfChange(outcome.change), { atMs: this.#nowMs, seen });
    this.#perform(index, effects);
    return seen;
  }

  #step(index: number, input: Input): void {
    const node = this.#nodes[index] as Node;
    if (node.isDead && this.#nowMs >= SETTLE_MS) return;
    const before = node.database.applied.length;
    this.#perform(index, node.agent.handle(input, this.#now));
    for (const change of node.database.applied.slice(before)) {
      this.#written.get(idOfChange(change))?.seen.set(index, this.#nowMs);
    }
  }

  #perform(index: number, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === "wake") this.#at(effect.afterMs, index, { kind: "wake", timer: effect.timer });
      else if (effect.kind === "open-stream") this.#open(index, effect.stream, Number(effect.address));
      else if (effect.kind === "send") this.#send(index, effect.stream, effect.bytes);
      else if (effect.kind === "close-stream") this.#close(index, effect.stream, effect.reason);
    }
  }

  #open(index: number, stream: string, to: number): void {
    const other = `in-${index}-${stream}`;
    this.#nodes[index]?.ends.set(stream, { to, stream: other });
    this.#nodes[to]?.ends.set(other, { to: index, stream });
    this.#at(1, to, { kind: "stream-opened", stream: other, direction: "in" });
    this.#at(1, index, { kind: "stream-opened", stream, direction: "out" });
  }

  /** Frames on their way arrive before the close. */
  #close(index: number, stream: string, reason: string): void {
    const node = this.#nodes[index] as Node;
    const end = node.ends.get(stream);
    if (end === undefined) return;
    node.ends.delete(stream);
    this.#nodes[end.to]?.ends.delete(end.stream);
    const atMs = Math.max(this.#nowMs + 1, node.arrivesMs.get(stream) ?? 0);
    node.arrivesMs.delete(stream);
    this.#at(atMs - this.#nowMs, end.to, { kind: "stream-closed", stream: end.stream, reason });
    this.#at(1, index, { kind: "stream-closed", stream, reason });
  }

  #send(index: number, stream: string, bytes: Uint8Array): void {
    const node = this.#nodes[index] as Node;
    const end = node.ends.get(stream);
    if (end === undefined || this.#hold(index, stream, end.to, bytes)) return;
    const isStalled = this.#nowMs >= SETTLE_MS && this.#rng.chance(this.#options.stallProbability);
    const delayMs = this.#rng.between(...WIRE_MS) + this.#rng.between(...LOOP_MS);
    const stallMs = isStalled ? this.#rng.between(...STALL_MS) : 0;
    const atMs = Math.max(node.arrivesMs.get(stream) ?? 0, this.#nowMs + delayMs + stallMs);
    node.arrivesMs.set(stream, atMs);
    this.#countCopies(bytes, end.to);
    this.#at(atMs - this.#nowMs, end.to, { kind: "stream-frame", stream: end.stream, bytes });
    this.#at(0.1, index, { kind: "stream-flushed", stream, bytes: bytes.length });
  }

  #hold(index: number, stream: string, to: number, bytes: Uint8Array): boolean {
    if (this.holds === undefined) return false;
    const key = `${index} ${stream}`;
    if (!this.#held.has(key) && this.holds(index, to, bytes.length)) this.#held.set(key, { index, stream, frames: [] });
    return this.#held.get(key)?.frames.push(bytes) !== undefined;
  }

  #countCopies(bytes: Uint8Array, to: number): void {
    if (this.#nowMs < SETTLE_MS || this.#nodes[to]?.isDead === true) return;
    const frame = decodeFrame(bytes, defaultAgentConfig.gossip);
    if (frame.kind !== "changes" && frame.kind !== "relay") return;
    this.#copies += frame.changes.filter((change) => this.#written.has(idOfChange(change))).length;
  }

  #at(afterMs: number, node: number, input: Input): void {
    this.#queue.push(this.#nowMs + afterMs, { node, input });
  }

  get #now(): Now {
    return { monotonicMs: this.#nowMs, wallMs: Math.floor(EPOCH_MS + this.#nowMs) };
  }

  #figures(): SpreadFigures {
    const living = this.#nodes.filter(({ isDead }) => !isDead);
    const delays: number[] = [];
    let missing = 0;
    for (const { atMs, seen } of this.#written.values()) {
      const each = [...seen.values()].map((ms) => ms - atMs).filter((ms) => ms > 0);
      missing += living.length - 1 - each.length;
      for (const ms of each) delays.push(ms);
    }
    delays.sort((a, b) => a - b);
    const at = (share: number): number => delays[Math.min(delays.length - 1, Math.floor(delays.length * share))] ?? NaN;
    const streams = living.reduce((sum, { ends }) => sum + ends.size, 0);
    return {
      changes: this.#written.size,
      deliveries: delays.length,
      missing,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      p999Ms: at(0.999),
      copies: this.#copies / (this.#written.size * (living.length - 1)),
      streamsPerNode: streams / living.length,
    };
  }
}

function idOfChange({ origin, version }: { readonly origin: NodeId; readonly version: number }): string {
  return `${origin}:${version}`;
}
