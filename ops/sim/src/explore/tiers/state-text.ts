/** Writes the state of two tiers as text that is equal for worlds that will behave in the same way. */
import { createHash } from "node:crypto";
import { hlcFromMs } from "@patina/base";
import { type TwoTiers, WALL_MS } from "./two-tiers.ts";

/** Fields that later behaviour does not depend on: counters, caches, and what `used` limits. */
const LEFT_OUT = new Set([
  "config",
  "used",
  "problems",
  "reached",
  "restore",
  "turn",
  "databases",
  "revision",
  "version",
  "sorted",
  "transitions",
  "repaired",
  "suppressed",
  "rowsSent",
  "rowsUnanswered",
  "high_water",
  "edition",
  "total",
  "dropped",
  "parts",
  "options",
  "fib",
  "chunks",
  "finished",
]);
/** Numbers that only tell processes and calls apart. */
const TAGS = new Set(["life", "call", "failures"]);
/** Beyond this age, time makes no difference any more. */
const OLD_MS = 60_000;
/** Larger integers are times in ms, or stamps. */
const [MS_MIN, HLC_MIN] = [1n << 40n, 1n << 50n];

export function fingerprintOf(world: TwoTiers, isSpent: boolean): string {
  const writer = new StateWriter(world.nowMs);
  writer.write({ ...world, due: world.due.toSorted((a, b) => a.atMs - b.atMs || a.turn - b.turn) }, "");
  const spent = isSpent ? JSON.stringify(world.used, Object.keys(world.used).sort()) : "";
  return createHash("md5").update(`${writer.text}|${spent}`).digest("base64");
}

class StateWriter {
  readonly #nowMs: number;
  readonly #out: string[] = [];
  readonly #seen = new Map<object, number>();
  readonly #tags = new Map<unknown, number>();

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  get text(): string {
    return this.#out.join("|");
  }

  write(value: unknown, name: string): void {
    if (typeof value === "function" || value === undefined) return;
    if (typeof value === "bigint") return void this.#out.push(this.#bigint(value));
    if (typeof value === "number") return void this.#out.push(this.#number(value, name));
    if (typeof value !== "object" || value === null) return void this.#out.push(`${value as string}`);
    const known = this.#seen.get(value);
    if (known !== undefined) return void this.#out.push(`@${known}`);
    this.#seen.set(value, this.#seen.size);
    if (Array.isArray(value) || value instanceof Set) {
      this.#out.push("[");
      for (const item of value as Iterable<unknown>) this.write(item, name);
    } else if (value instanceof Map) {
      this.#out.push("(");
      for (const [key, item] of inOrder(value as Map<unknown, unknown>)) {
        this.write(key, name);
        this.write(item, name);
      }
    } else this.#fields(value);
    this.#out.push("]");
  }

  #fields(value: object): void {
    this.#out.push("{");
    for (const [key, field] of Object.entries(value)) {
      const name = key.replace("_$", "");
      if (LEFT_OUT.has(name)) continue;
      this.#out.push(name);
      this.write(field, name);
    }
  }

  #number(value: number, name: string): string {
    if (TAGS.has(name)) {
      const tag = this.#tags.get(value) ?? this.#tags.size;
      this.#tags.set(value, tag);
      return `#${tag}`;
    }
    if (!name.endsWith("Ms") || name === "aheadMs" || !Number.isFinite(value)) return String(value);
    return relative(value - this.#nowMs - (value > WALL_MS / 2 ? WALL_MS : 0));
  }

  #bigint(value: bigint): string {
    if (value < MS_MIN) return String(value);
    if (value < HLC_MIN) return relative(Number(value) - this.#nowMs - WALL_MS);
    return String(value - hlcFromMs(WALL_MS + this.#nowMs));
  }
}

/** Maps of names behave alike in any order. */
function inOrder(map: ReadonlyMap<unknown, unknown>): Iterable<[unknown, unknown]> {
  const [first] = map.keys();
  return typeof first === "string" ? [...map].sort(([a], [b]) => (String(a) < String(b) ? -1 : 1)) : map;
}

function relative(ms: number): string {
  return ms < -OLD_MS ? "old" : String(ms);
}
