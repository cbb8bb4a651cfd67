/** A virtual network in virtual time, for tests of the pure agent: one event at a time, all deterministic. */
import { Rng, type Write, type WriteOutcome } from "@patina/base";
import { decodeFrame, type Frame } from "@patina/gossip";
import { type AgentConfig, testAgentConfig } from "../config.ts";
import type { AgentEvent } from "../protocol.ts";
import { type NodeEffect, type NodeInput, SingleThread } from "../single-thread.ts";
import { cluster, idOf, ModelDatabase } from "./model-store.ts";

export const WALL_MS = 1_700_000_000_000;

export interface Host {
  readonly agent: SingleThread;
  readonly database: ModelDatabase;
  readonly events: AgentEvent[];
  readonly outcomes: Map<number, WriteOutcome[]>;
}

/** Agents connected by reliable, ordered streams. Tests can count, drop or delay frames. */
export class Net {
  readonly hosts = new Map<string, Host>();
  /** Per host, how far its wall clock is ahead. */
  readonly aheadMs = new Map<string, number>();
  readonly frames: { from: string; to: string; frame: Frame }[] = [];
  loses: (from: string, frame: Frame) => boolean = () => false;
  /** Streams between these two do not open. `closeCut` closes open ones. */
  isCut: (from: string, to: string) => boolean = () => false;
  losesDatagram: (from: string, to: string) => boolean = () => false;
  config: AgentConfig = testAgentConfig;
  /** Travel time of a frame. */
  frameMs = 1;
  /** This host never hears that its bytes have left. */
  stuck: string | undefined;
  nowMs = 0;
  #due: { atMs: number; order: number; to: string; input: NodeInput }[] = [];
  readonly #ends = new Map<string, { to: string; stream: string }>();
  #order = 0;

  add(
    n: number,
    database = new ModelDatabase(n),
    ofCluster = cluster,
    start: { as?: number; boot?: number; seeds?: readonly string[] } = {},
  ): Host {
    const { as = n, boot = 1, seeds = n === 1 ? [] : ["10.0.0.1:1"] } = start;
    const address = `10.0.0.${n}:1`;
    const self = { nodeId: idOf(as), boot, address, meta: { api: "" } };
    const agent = new SingleThread({ cluster: ofCluster, self, seeds, database, config: this.config, rng: new Rng(n) });
    const host = { agent, database, events: [], outcomes: new Map<number, WriteOutcome[]>() };
    this.hosts.set(address, host);
    this.give(address, { kind: "start" });
    return host;
  }

  /** Closes the streams that `isCut` forbids now. */
  closeCut(): void {
    for (const [key, end] of this.#ends) {
      const [from = "", stream = ""] = key.split("/");
      if (!this.isCut(from, end.to)) continue;
      this.#ends.delete(key);
      this.give(from, { kind: "stream-closed", stream, reason: "cut" }, 1);
    }
  }

  /** Cuts the host's power. The others see their streams close. */
  remove(n: number): void {
    const address = `10.0.0.${n}:1`;
    this.hosts.delete(address);
    for (const [key, end] of this.#ends) {
      if (end.to === address)
        this.give(
          key.slice(0, key.indexOf("/")),
          { kind: "stream-closed", stream: key.slice(key.indexOf("/") + 1), reason: "reset" },
          1,
        );
      if (end.to === address || key.startsWith(`${address}/`)) this.#ends.delete(key);
    }
  }

  give(to: string, input: NodeInput, afterMs = 0): void {
    this.#due.push({ atMs: this.nowMs + afterMs, order: this.#order++, to, input });
  }

  put(n: number, ticket: number, id: string, value: string): void {
    const write: Write = { kind: "rows", rows: [{ table: "t", values: { id, value } }] };
    this.give(`10.0.0.${n}:1`, { kind: "write", writes: [{ ticket, write }] });
  }

  run(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (let steps = 0; ; steps++) {
      if (steps > 200_000) throw new Error("a loop that never rests");
      this.#due.sort((a, b) => a.atMs - b.atMs || a.order - b.order);
      const next = this.#due[0];
      if (next === undefined || next.atMs > untilMs) break;
      this.#due.shift();
      this.nowMs = next.atMs;
      const host = this.hosts.get(next.to);
      const wallMs = WALL_MS + this.nowMs + (this.aheadMs.get(next.to) ?? 0);
      const now = { monotonicMs: this.nowMs, wallMs };
      if (host !== undefined) for (const effect of host.agent.handle(next.input, now)) this.#do(next.to, host, effect);
    }
    this.nowMs = untilMs;
  }

  #do(from: string, host: Host, effect: NodeEffect): void {
    switch (effect.kind) {
      case "datagram":
        if (this.losesDatagram(from, effect.to)) return;
        return this.give(effect.to, { kind: "datagram", from, bytes: effect.bytes }, 1);
      case "wake":
        return this.give(from, { kind: "wake", timer: effect.timer }, effect.afterMs);
      case "event":
        return void host.events.push(effect.event);
      case "outcome":
        return void host.outcomes.set(effect.ticket, [...(host.outcomes.get(effect.ticket) ?? []), effect.outcome]);
      case "open-stream": {
        if (this.isCut(from, effect.address)) {
          return this.give(from, { kind: "stream-closed", stream: effect.stream, reason: "expired" }, 1);
        }
        const other = `in-${from}-${effect.stream}`;
        this.#ends.set(`${from}/${effect.stream}`, { to: effect.address, stream: other });
        this.#ends.set(`${effect.address}/${other}`, { to: from, stream: effect.stream });
        this.give(from, { kind: "stream-opened", stream: effect.stream, direction: "out" }, 1);
        return this.give(effect.address, { kind: "stream-opened", stream: other, direction: "in" }, 1);
      }
      case "send": {
        const end = this.#ends.get(`${from}/${effect.stream}`);
        if (end === undefined) return;
        const frame = decodeFrame(effect.bytes, this.config.gossip);
        if (frame.kind === "unknown") throw new Error("an agent sent a frame of an unknown type");
        this.frames.push({ from, to: end.to, frame });
        if (this.stuck !== from)
          this.give(from, { kind: "stream-flushed", stream: effect.stream, bytes: effect.bytes.length }, 1);
        if (this.loses(from, frame)) return;
        return this.give(end.to, { kind: "stream-frame", stream: end.stream, bytes: effect.bytes }, this.frameMs);
      }
      case "close-stream": {
        const end = this.#ends.get(`${from}/${effect.stream}`);
        this.#ends.delete(`${from}/${effect.stream}`);
        if (end !== undefined) this.give(end.to, { kind: "stream-closed", stream: end.stream, reason: "closed" }, 1);
        return this.give(from, { kind: "stream-closed", stream: effect.stream, reason: effect.reason }, 1);
      }
    }
  }
}
