/**
 * Copies and compares worlds. Both read private fields of agents, which works only after `readable-fields.ts` has made them readable.
 * Agents must follow five rules for this: their state is plain data, no field holds a function that refers to its object,
 * fields with times end in `Ms`, fields with marks of the holdings are named so, and random numbers come from outside.
 */
import { createHash } from "node:crypto";
import { HeldTable, type HeldVersions, Ranges } from "@patina/base";
import { deepCopy } from "./deep-copy.ts";
import { exploredConfig, FixedRng } from "./controlled-chance.ts";
import { ExploredModelStore } from "./explored-store.ts";
import { type NodeState, World } from "./world.ts";

type Fields = Record<string, unknown>;

/** Copies a world. The two worlds share each node until one of them changes it. */
export function copyOf(world: World): World {
  const copy = Object.assign(Object.create(World.prototype) as World, world);
  copy.nodes = [...world.nodes];
  copy.owned = new Set();
  world.owned = new Set();
  copy.queues = new Map(world.queues);
  copy.ends = new Map(world.ends);
  copy.cut = new Set(world.cut);
  copy.pending = [];
  return copy;
}

/** Copies a node with its agent and store. Its disks never change. */
export function copyNode(node: NodeState): NodeState {
  const { disk, copy, ...rest } = node;
  return { ...deepCopy(rest, { isShared, hasLooseMaps: (value) => value instanceof ExploredModelStore }), disk, copy };
}

function isShared(value: object): boolean {
  return (
    value instanceof Uint8Array ||
    value instanceof Ranges ||
    value instanceof FixedRng ||
    value === exploredConfig ||
    value === exploredConfig.gossip ||
    Object.isFrozen(value)
  );
}

/**
 * Equal for worlds that will behave in the same way. `isSpent` includes how often each step was taken. That limits further steps,
 * but not the outcome after healing.
 */
export function fingerprintOf(world: World, isSpent = true): string {
  const out: string[] = world.nodes.map((node) => {
    const known = node.fingerprint;
    if (known !== undefined && (known.nowMs === world.nowMs || !known.hasFuture)) return known.text;
    const writer = new StateWriter(world.nowMs);
    writer.node(node);
    const { text } = writer;
    node.fingerprint = { text, nowMs: world.nowMs, hasFuture: writer.hasFuture };
    return text;
  });
  for (const key of [...world.queues.keys()].sort()) {
    out.push(key, ...(world.queues.get(key) ?? []).map(({ bytes }) => Buffer.from(bytes).toString("latin1")));
  }
  out.push(
    ["divergence", "restituted", "reissued"].map((kind) => world.events.some((it) => it.endsWith(kind))).join(),
    [...world.cut].sort().join(),
  );
  out.push(isSpent ? JSON.stringify(world.used, Object.keys(world.used).sort()) : "", String(world.wallMs));
  out.push(
    world.acknowledged
      .map((it) => `${it.key}${it.text}${it.hlc}${it.origin}${it.isLossAllowed}${it.isLate}${it.text ?? it.saw.join()}`)
      .join(),
  );
  out.push(JSON.stringify([...world.unanswered.values()]));
  return createHash("md5").update(out.join("|")).digest("base64");
}

/** Fields that do not affect later behaviour: counters, limits, and values that other fields already contain. */
const LEFT_OUT = new Set([
  "config",
  "rng",
  "database",
  "shared",
  "rateLimit",
  "requestCount",
  "request",
  "rounds",
  "broadcast",
  "applied",
  "begunMs",
  "syncedMs",
  "last",
  "recent",
  "view",
  "digest",
  "fingerprint",
  "stable",
  "synced",
  "busyDetector",
  "commits",
  "quietRounds",
  "hasDiffered",
  "revisionAtRound",
  "pieceCount",
  "copyOf",
  "reportsOfLagging", // Only the timer `alone` reads them, and no step fires it.
]);

/** Writes state as text, with maps sorted by key and times relative to now. */
class StateWriter {
  hasFuture = false;
  readonly #nowMs: number;
  #held: HeldVersions | undefined;
  readonly #written = new Set<object>();
  readonly #out: string[] = [];

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  get text(): string {
    return createHash("md5").update(this.#out.join("|")).digest("base64");
  }

  node({ database, agent, disk, copy, isUp, hasLostDisk, absence, databases }: NodeState): void {
    this.write([isUp, hasLostDisk, absence, databases, copy, isUp ? database?.afterPowerLoss : disk], "place");
    if (database === undefined || agent === undefined) return;
    this.#held = database.held;
    this.write(
      [
        (database as unknown as ExploredModelStore).disk(),
        (database as unknown as ExploredModelStore).marks,
        database.isDurable,
      ],
      "store",
    );
    this.write((agent as unknown as Fields)["_$replica"], "replica");
    this.write(agent.hasSynced, "synced");
  }

  write(value: unknown, name: string): void {
    if (typeof value === "function" || value === undefined) return;
    if (typeof value === "number" && name.endsWith("Ms")) return this.#time(value);
    // Only the origins that have changed since a mark matter, and the store has the holdings.
    if (typeof value === "number" && /marks?$|^markAt/i.test(name))
      return this.write(new Set(this.#held?.changedSince(value)), name);
    if (value instanceof HeldTable) return void this.#out.push("held");
    if (typeof value !== "object" || value === null) return void this.#out.push(`${value as string}`);
    if (value instanceof Uint8Array) return void this.#out.push(Buffer.from(value).toString("latin1"));
    if (value instanceof Ranges) return void this.#out.push(value.toString());
    if (value instanceof Set) return void this.#out.push("S", ...[...(value as Set<unknown>)].map(String).sort());
    if (value instanceof Map) return this.#map(value as Map<unknown, unknown>, name);
    if (Array.isArray(value)) {
      this.#out.push(`A${value.length}`);
      for (const item of value as unknown[]) this.write(item, name);
      return;
    }
    // The parts of an agent refer to each other, and each is written once.
    if (Object.getPrototypeOf(value) !== Object.prototype) {
      if (this.#written.has(value)) return void this.#out.push("again");
      this.#written.add(value);
    }
    this.#out.push("{");
    for (const key of Object.keys(value)) {
      const bare = key.startsWith("_$") ? key.slice(2) : key;
      if (LEFT_OUT.has(bare)) continue;
      this.#out.push(bare);
      this.write((value as Fields)[key], bare);
    }
  }

  #map(map: Map<unknown, unknown>, name: string): void {
    this.#out.push(`M${map.size}`);
    const entries = [...map].map(([key, value]) => [String(key), value] as const);
    for (const [key, value] of entries.sort(([a], [b]) => (a < b ? -1 : 1))) {
      this.#out.push(key);
      this.write(value, name);
    }
  }

  /** Only the distance of a future time matters. */
  #time(ms: number): void {
    if (ms > this.#nowMs && ms !== Infinity) this.hasFuture = true;
    this.#out.push(ms <= this.#nowMs ? "past" : String(ms - this.#nowMs));
  }
}
