/** What a cluster records of outages, and how few writes that takes. */
import { expect, test } from "vitest";
import { type Outage, OUTAGE_LIMITS, OutageRateLimit, outageWrites } from "./outages.ts";

/** A recorder that looks every two seconds. */
class Cluster {
  readonly records = new Map<string, Outage>();
  readonly #down = new Map<string, number>();
  readonly #pace = new OutageRateLimit();
  nowMs = 1_000_000;
  transactions = 0;
  #keys = 0;

  get all(): Outage[] {
    return [...this.records.values()];
  }

  fail(...names: readonly string[]): this {
    for (const name of names) this.#down.set(name, this.nowMs);
    return this;
  }

  heal(...names: readonly string[]): this {
    for (const name of names) this.#down.delete(name);
    return this;
  }

  pass(seconds: number, isUp = (name: string): boolean => !this.#down.has(name)): this {
    for (let left = seconds; left > 0; left -= 2) {
      if (!this.#pace.allows((this.nowMs += 2000))) continue;
      const down = [...this.#down].map(([name, sinceMs]) => ({ name, sinceMs, isStopped: false }));
      const { written, dropped } = outageWrites(this.all, { down, isUp }, this.nowMs, () => `k${this.#keys++}`);
      if (written.length === 0) continue;
      this.#pace.spend(this.nowMs);
      this.transactions++;
      for (const key of dropped) this.records.delete(key);
      for (const record of written) this.records.set(record.key, record);
    }
    return this;
  }
}

const hosts = (count: number): string[] => Array.from({ length: count }, (_, at) => `w${at}`);

test("a death and its return are one record and two writes", () => {
  const cluster = new Cluster().fail("a").pass(60).heal("a").pass(60);
  expect(cluster.all).toMatchObject([{ names: ["a"], away: [], times: 1, downMs: 1_000_000, lastMs: 1_062_000 }]);
  expect(cluster.transactions).toBe(2);
});

test("a host that flaps for an hour has one record, and a later death another", () => {
  const cluster = new Cluster();
  for (let flap = 0; flap < 300; flap++) cluster.fail("a").pass(6).heal("a").pass(6);
  expect(cluster.pass(700).all).toMatchObject([{ away: [], firstMs: 1_000_000 }]);
  expect(cluster.all[0]?.times).toBeGreaterThan(10);
  expect(cluster.transactions).toBeLessThanOrEqual(OUTAGE_LIMITS.writesAtOnce + 122);
  expect(cluster.fail("a").pass(2).all).toHaveLength(2);
});

test("5,000 workers that fail and return take ten writes, and one that fails again is no flap of all", () => {
  const cluster = new Cluster().fail(...hosts(5000)).pass(20);
  expect(cluster.all.flatMap(({ away }) => away)).toHaveLength(5000);
  cluster.heal(...hosts(5000)).pass(20);
  expect([cluster.transactions, cluster.all.length, cluster.all.flatMap(({ away }) => away)]).toEqual([10, 25, []]);
  expect(cluster.fail("w7").pass(2).all.at(-1)).toMatchObject({ names: ["w7"], times: 1 });
});

test("an agent that has not heard of a host does not record its return", () => {
  const cluster = new Cluster().fail("a").pass(2);
  expect(cluster.heal("a").pass(10, () => false).all).toMatchObject([{ away: ["a"] }]);
});

test("hosts that never return fill the record, and those that it has dropped are not written again", () => {
  const cluster = new Cluster();
  for (const name of hosts(OUTAGE_LIMITS.kept + 20)) {
    cluster.nowMs += OUTAGE_LIMITS.writeEveryMs;
    cluster.fail(name).pass(2);
  }
  expect([cluster.pass(120).transactions, cluster.all.length]).toEqual([OUTAGE_LIMITS.kept + 20, OUTAGE_LIMITS.kept]);
  expect(cluster.all[0]?.names).toEqual(["w20"]);
});
