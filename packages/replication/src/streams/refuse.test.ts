/** Refused streams and frames: the stream closes, the refusal is counted, and nothing else changes. */
import {
  type ApplyOutcome,
  type Change,
  type ClusterId,
  type EmptyVersions,
  HeldTable,
  heldVersions,
  withVersions,
  type Holding,
  NO_HOLDING,
  type NodeId,
  type OriginId,
  Ranges,
  Rng,
} from "@patina/base";
import { decodeFrame, encodeFrame, type Frame, PROTOCOL } from "@patina/gossip";
import { beforeEach, describe, expect, test } from "vitest";
import { Agent } from "../agent.ts";
import { testAgentConfig as config } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import { ModelDatabase } from "../testing/model-store.ts";
import type { AgentEvent, Effect } from "../protocol.ts";

const cluster: ClusterId = { name: "iad", generation: 1 };
const WALL_MS = 1_700_000_000_000;
const idOf = (n: number): NodeId => n.toString(16).padStart(32, "0");
const originOf = (n: number): OriginId => idOf(n) + "0".repeat(16);
const refusals = (events: readonly AgentEvent[]): string[] =>
  events.flatMap((it) => (it.kind === "refused" ? [it.reason] : []));

/** Accepts all changes and remembers them. */
class CountingStore implements DatabasePort {
  readonly origin = originOf(1);
  readonly cluster = cluster;
  readonly applied: Change[] = [];
  readonly #holdings = new Map<OriginId, Holding>();
  readonly #held = new HeldTable();

  renew(): void {}
  readonly chains = new ModelDatabase(1).chains;
  readonly lineage = new ModelDatabase(1).lineage;

  commit(): [] {
    return [];
  }

  apply(changes: readonly Change[], empties: readonly EmptyVersions[]): ApplyOutcome {
    this.applied.push(...changes);
    for (const { origin, version } of changes) this.#hold(origin, Ranges.of(version, version));
    for (const { origin, versions } of empties) this.#hold(origin, versions);
    return { applied: changes.length, quarantined: [], forked: [], rows: [], conflicts: [] };
  }

  get held(): HeldTable {
    for (const [origin, holding] of this.#holdings) this.#held.set(origin, holding);
    return this.#held;
  }

  holdings(): ReadonlyMap<OriginId, Holding> {
    return this.#holdings;
  }

  extract(origin: OriginId, wanted: Ranges): { changes: Change[]; empty: Ranges } {
    return { changes: [], empty: wanted.intersect(heldVersions(this.#holdings.get(origin) ?? NO_HOLDING)) };
  }

  highWater(): bigint {
    return 0n;
  }

  dependencies(): ReadonlyMap<OriginId, number> {
    return new Map([...this.#holdings].map(([origin, { head }]) => [origin, head]));
  }

  snapshot(): { changes: Change[]; next: undefined } {
    return { changes: [], next: undefined };
  }

  join(): ApplyOutcome {
    return { applied: 0, quarantined: [], forked: [], rows: [], conflicts: [] };
  }

  quarantinedIn(): Ranges {
    return Ranges.empty;
  }

  readonly members = new ModelDatabase(1).members;
  readonly merges = new ModelDatabase(1).merges;
  readonly deletions = new ModelDatabase(1).deletions;
  readonly isComplete = true;
  readonly isDurable = true;
  makeDurable(): void {}

  comparableDigest(): string {
    return this.digest();
  }

  digest(): string {
    return "0".repeat(64);
  }

  #hold(origin: OriginId, versions: Ranges): void {
    this.#holdings.set(origin, withVersions(this.#holdings.get(origin) ?? NO_HOLDING, versions));
  }
}

describe("a refusal changes nothing else", () => {
  const now = { monotonicMs: 0, wallMs: WALL_MS };
  const body = new Uint8Array(Buffer.from("k=v"));
  const changes: Frame = { kind: "changes", changes: [{ origin: originOf(9), version: 1, hlc: 1n, body }] };
  const hello = { kind: "hello", protocol: PROTOCOL, cluster, node: idOf(9) } as const;
  const holdsNothing = { kind: "holdings", holdings: new Map(), isReply: true, isDurable: false } as const;

  function events(effects: readonly Effect[]): AgentEvent[] {
    return effects.flatMap((it) => (it.kind === "event" ? [it.event] : []));
  }

  let database: CountingStore;
  let agent: Agent;
  beforeEach(() => {
    database = new CountingStore();
    const self = { nodeId: idOf(1), boot: 1, address: "10.0.0.1:1" };
    agent = new Agent({ cluster, self, seeds: [], database, config, rng: new Rng(1) });
    agent.handle({ kind: "start" }, now);
    agent.handle({ kind: "stream-opened", stream: "in-1", direction: "in" }, now);
  });

  function feed(...frames: (Frame | Uint8Array)[]): Effect[] {
    return frames.flatMap((frame) => {
      const bytes = frame instanceof Uint8Array ? frame : encodeFrame(frame);
      return agent.handle({ kind: "stream-frame", stream: "in-1", bytes }, now);
    });
  }

  test("has its own code for counting", () => {
    const frames = [encodeFrame({ ...hello, cluster: { name: "fra", generation: 1 } }), encodeFrame(changes)];
    const told = events(feed(...frames, new Uint8Array([120, 1, 2]), hello, hello));
    const codes = told.flatMap((it) => (it.kind === "refused" ? [it.code] : []));
    expect(codes).toEqual(["foreign-cluster", "no-greeting", "malformed-frame", "second-greeting"]);
  });

  test.each<[string, Frame | Uint8Array, string]>([
    ["another cluster", { ...hello, cluster: { name: "fra", generation: 1 } }, "cluster fra generation 1 is not ours"],
    [
      "another generation",
      { ...hello, cluster: { name: "iad", generation: 2 } },
      "cluster iad generation 2 is not ours",
    ],
    [
      "another protocol",
      { ...hello, protocol: { oldest: 98, newest: 99 } },
      "it speaks protocols 98 to 99, and this member protocol 3",
    ],
    ["a frame before any greeting", changes, "a changes frame before any greeting"],
    ["garbage", new Uint8Array([120, 1, 2]), "malformed: unknown frame type"],
  ])("closes the stream after %s, reports the reason, and ignores later frames", (_, frame, reason) => {
    const effects = feed(frame, changes, { kind: "holdings", holdings: new Map(), isReply: false, isDurable: true });
    expect(effects[0]).toEqual({ kind: "close-stream", stream: "in-1", reason });
    expect(refusals(events(effects))[0]).toBe(reason);
    expect(effects.filter(({ kind }) => kind === "send")).toEqual([]);
    expect([database.applied, agent.reachable(), database.holdings().size]).toEqual([[], [], 0]);
  });

  test("closes the stream of a member that sends garbage, and keeps its earlier changes", () => {
    const effects = feed(hello, holdsNothing, changes, new Uint8Array([1, 255, 255, 3]));
    expect(database.applied.length).toBe(1);
    expect(effects.at(-2)).toMatchObject({ kind: "close-stream", stream: "in-1" });
    expect(refusals(events(effects)).length).toBe(1);
  });

  test("ignores this node's own versions when another member sends them", () => {
    const own = originOf(1);
    feed(
      hello,
      { kind: "changes", changes: [{ origin: own, version: 1, hlc: 1n, body }] },
      { kind: "empty", empties: [{ origin: own, versions: Ranges.of(1, 50) }] },
    );
    expect([database.applied.length, database.holdings().size, agent.parkedBytes]).toEqual([0, 0, 0]);
  });

  test("applies a repeated change once", () => {
    feed(hello, holdsNothing, changes, changes, changes);
    expect(database.applied.length).toBe(1);
  });

  test("answers a request for everything up to the limit, and marks the answer as incomplete", () => {
    const everything = { origin: originOf(7), versions: Ranges.of(1, 2 ** 50) };
    database.apply([], [everything]);
    const answers = feed(hello, { kind: "want", wants: [everything] })
      .flatMap((it) => (it.kind === "send" ? [decodeFrame(it.bytes, config.gossip)] : []))
      .slice(-2);
    expect(answers).toEqual([
      { kind: "empty", empties: [{ origin: originOf(7), versions: Ranges.of(1, config.gossip.wantVersionsMax) }] },
      { kind: "repaired", isComplete: false },
    ]);
  });
});
