/** Random histories with equal keys, on the database library alone, and beside the library of release 0.7.0. */
import { newSeeds, sized } from "@patina/base/testing";
import type { SalvagedRow } from "@patina/database";
import { needsRelease } from "@patina/testkit";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  DAMAGEABLE_RELEASE,
  KeyHistory,
  type Library,
  PRESENT,
  releasedLibrary,
  type Replica,
  TABLES,
} from "../testing/key-histories.ts";

/** In this history, a delta's damage shows in the total digest, but in no table's own. */
const CANCELLING_SEED = 278_615_784;
const SEEDS = [...Array.from({ length: sized(6, 90) }, (_, n) => n + 1), CANCELLING_SEED, ...newSeeds(30)];
const STEPS = 60;
const TIMEOUT = { timeout: 120_000 };

function start(seed: number, ...libraries: [Library, Library, Library]): KeyHistory {
  const history = new KeyHistory(seed, libraries);
  onTestFinished(() => history.close());
  return history;
}

test.for(SEEDS)("history %i leaves three concurrent writers equal, intact and restorable", TIMEOUT, async (seed) => {
  const history = start(seed, PRESENT, PRESENT, PRESENT);
  history.run(STEPS);
  const restores = await Promise.all(history.replicas.map(async (replica) => history.checkpoint(replica)));
  history.run(STEPS);
  history.deliverAll();
  history.replicas[2].restart();
  history.expectEqualAndIntact();
  for (const restore of restores) expect(restore()).toBe(history.replicas[0].database.digest());
});

describe("beside release 0.7.0", needsRelease(DAMAGEABLE_RELEASE), () => {
  let released: Library;
  beforeAll(async () => {
    released = await releasedLibrary();
  }, 600_000);

  /** Upgrades the replica, and checks that it has kept or saved every value that readers could see. */
  function upgrade(replica: Replica): void {
    const visible = (): string[] =>
      TABLES.flatMap((table) =>
        replica.database.apps.keyColumns(table).length === 0
          ? []
          : replica.database.read(`SELECT v FROM ${table}`).map(String),
      );
    const before = visible();
    replica.restart(PRESENT);
    const saved: SalvagedRow[] = [];
    replica.database.keyRepair.handOverSavedRows((rows) => saved.push(...rows));
    expect([...visible(), ...saved.map(({ values }) => values["v"])]).toEqual(expect.arrayContaining(before));
    expect(replica.isIntact).toBe(true);
  }

  test.for(SEEDS)("history %i does not damage a replica that only receives", TIMEOUT, async (seed) => {
    const history = start(seed, PRESENT, PRESENT, released);
    const [first, second, receiver] = history.replicas;
    const restore = await history.checkpoint(receiver);
    // Release 0.7.0 cannot keep collated keys apart, nor merge two concurrent first spellings of a key.
    const tables = TABLES.filter((table) => table !== "collated");
    const knownKeys = new Set<string>();
    for (let step = 0; step < 2 * STEPS; step++) {
      const { change, keys } = history.write(history.pick([first, second]), tables);
      if (change !== undefined && keys.some((key) => !knownKeys.has(key)))
        for (const { database } of [first, second]) database.apply([change]);
      for (const key of keys) knownKeys.add(key);
      if (history.rng.chance(0.3)) history.deliver(history.pick(history.replicas), 0.5);
    }
    history.deliverAll();
    receiver.restart();
    history.expectEqualAndIntact();
    expect(restore()).toBe(first.database.digest());
  });

  test.for(SEEDS)("history %i damages it, but an upgrade repairs it, also after a downgrade", TIMEOUT, async (seed) => {
    const history = start(seed, released, released, released);
    for (let round = 0; round < 2; round++) {
      history.run(STEPS);
      // The first upgraded replica runs beside the damaged ones for a while.
      upgrade(history.replicas[0]);
      history.run(STEPS / 2);
      history.deliverAll();
      const damaged = history.replicas.slice(1).filter(({ isIntact }) => !isIntact);
      expect([history.replicas[0].isIntact, damaged.length > 0]).toEqual([true, true]);
      history.replicas.slice(1).forEach(upgrade);
      expect(damaged.map(({ database }) => database.keyRepair.needsBase)).not.toContain(false);
      history.mergeAll();
      history.expectEqualAndIntact();
      const restore = await history.checkpoint(history.replicas[1]);
      history.run(STEPS / 2);
      history.deliverAll();
      expect(restore()).toBe(history.replicas[0].database.digest());
      for (const replica of history.replicas) replica.restart(released);
    }
  });

  test.for(SEEDS)("history %i leaves deltas with two spellings, which are restored", TIMEOUT, async (seed) => {
    const history = start(seed, released, released, released);
    const restores = await Promise.all(history.replicas.map(async (replica) => history.checkpoint(replica)));
    history.run(STEPS);
    history.deliverAll();
    // A restore hashes every row again, and throws unless the result is intact.
    for (const restore of restores) expect(restore).not.toThrow();
  });
});
