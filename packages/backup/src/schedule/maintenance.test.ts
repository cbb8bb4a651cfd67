/** One member per period verifies the newest base and one prunes; a base is not verified by the member that took it. */
import { AppError } from "@patina/base";
import { MemoryObjectStore, type ObjectStore, type Proof, type PruneReport } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import { describe, expect, test } from "vitest";
import { baseToDrill, CheckpointMaintenance } from "./maintenance.ts";
import { StoreClock } from "../store-clock.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.UTC(2026, 10, 24, 3);
const BASE = "g000001-20261124T030000.000Z-base-0123456789abcdef";
const OLDER = "g000001-20261123T030000.000Z-base-0123456789abcdef";
const MEMBERS = ["a", "b", "c", "d"];

/** All members know `notes`; `taker` took the base. */
class Cluster {
  nowMs = START;
  notes: readonly CheckpointNote[] = [{ level: "base", manifest: BASE, atMs: START }];
  readonly objects = new MemoryObjectStore("chores", () => this.nowMs);
  readonly clock = new StoreClock(this.objects, () => this.nowMs);
  readonly drills: string[] = [];
  readonly pruned: PruneReport[] = [];
  readonly failed: string[] = [];
  /** Every request to the object store fails with this error. */
  outage: AppError | undefined;
  readonly members: readonly CheckpointMaintenance[];

  constructor(taker: string | undefined, members: readonly string[] = MEMBERS, { canDrill = true } = {}) {
    this.members = members.map(
      (self) =>
        new CheckpointMaintenance({
          objects: this.#refusing(),
          cluster: { name: "iad", generation: 1 },
          self,
          others: () => members.filter((it) => it !== self),
          notes: () => this.notes,
          retention: "standard",
          takerOf: async () => {
            if (taker === undefined) throw new Error("the base cannot be read");
            return taker;
          },
          drill: async () => {
            this.drills.push(self);
            if (!canDrill) throw new Error("damaged");
            return {} as Proof; // The proof's content does not matter here.
          },
          onPruned: (report) => this.pruned.push(report),
          onFailed: (work) => this.failed.push(work),
        }),
    );
  }

  /** The shared object store, which fails during an outage. */
  #refusing(): ObjectStore {
    return new Proxy<ObjectStore>(this.objects, {
      get: (objects, name: keyof ObjectStore) => {
        if (this.outage !== undefined) throw this.outage;
        const found = objects[name];
        return typeof found === "function" ? found.bind(objects) : found;
      },
    });
  }

  async ring(): Promise<void> {
    for (const member of this.members) await member.doWhatIsDue(this.clock);
  }
}

describe("a test restore", () => {
  test("is made by one member per period, and not by the one that took the base", async () => {
    for (const taker of MEMBERS) {
      const cluster = new Cluster(taker);
      for (let ring = 0; ring < 5; ring++) await cluster.ring();
      expect(cluster.drills).toHaveLength(1);
      expect(cluster.drills).not.toContain(taker);
    }
  });

  test("is made by the member that took the base if there is no other", async () => {
    const cluster = new Cluster("a", ["a"]);
    await cluster.ring();
    expect(cluster.drills).toEqual(["a"]);
  });

  test("that fails is reported, and retried in the next period", async () => {
    const cluster = new Cluster("a", MEMBERS, { canDrill: false });
    await cluster.ring();
    await cluster.ring();
    expect(cluster.failed.toSorted()).toEqual(["drill", "prune"]); // The object store lacks the base that the members know of.
    cluster.nowMs += HOUR;
    await cluster.ring();
    expect(cluster.failed.toSorted()).toEqual(["drill", "drill", "prune"]);
  });

  test("of an unreadable base is reported once per period by each member", async () => {
    const cluster = new Cluster(undefined, ["a"]);
    for (let ring = 0; ring < 5; ring++) await cluster.ring();
    expect(cluster.failed.filter((work) => work === "drill")).toHaveLength(1);
    cluster.nowMs += HOUR;
    await cluster.ring();
    expect(cluster.failed.filter((work) => work === "drill")).toHaveLength(2);
  });

  test("is due for a new base at once, and for the same base once a day", () => {
    const base: CheckpointNote = { level: "base", manifest: BASE, atMs: START };
    const verified = (manifest: string, atMs: number): CheckpointNote[] => [
      base,
      { level: "verified", manifest, atMs },
    ];
    expect(baseToDrill([], START)).toBeUndefined();
    expect(baseToDrill([base], START)).toBe(BASE);
    expect(baseToDrill(verified(OLDER, START), START + 1)).toBe(BASE);
    expect(baseToDrill(verified(BASE, START), START + HOUR)).toBeUndefined();
    expect(baseToDrill(verified(BASE, START), START + DAY)).toBe(BASE);
  });
});

test("one member prunes per day", async () => {
  const cluster = new Cluster("a");
  cluster.notes = [];
  for (let ring = 0; ring < 3; ring++) await cluster.ring();
  expect(cluster.pruned).toHaveLength(1);
  cluster.nowMs += DAY;
  await cluster.ring();
  expect(cluster.pruned).toHaveLength(2);
  expect(cluster.failed).toEqual([]);
});

test("a claim that fails is retried later the same day, and not at every tick", async () => {
  const cluster = new Cluster("a", ["a"]);
  cluster.notes = [];
  cluster.outage = new AppError("object-store-unreachable", "away");
  for (let ring = 0; ring < 5; ring++) await cluster.ring();
  expect(cluster.failed).toEqual(["prune"]);
  cluster.outage = undefined;
  await cluster.ring();
  expect(cluster.pruned).toEqual([]);
  cluster.nowMs += HOUR;
  await cluster.ring();
  expect([cluster.pruned.length, cluster.failed]).toEqual([1, ["prune"]]);
});
