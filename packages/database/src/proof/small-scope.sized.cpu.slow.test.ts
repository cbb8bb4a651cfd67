/** Tries every order of a few changes on the real engine, with duplicates and with one crash. */
import { copyFileSync, existsSync, rmSync, statSync, truncateSync } from "node:fs";
import type { Change } from "@patina/base";
import { must } from "@patina/base";
import { sized } from "@patina/base/testing";
import { afterAll, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { Oracle } from "../testing/oracle.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";
import {
  ARRIVALS,
  checkRows,
  FOUR,
  type History,
  histories,
  permutations,
  type Scenario,
  SmallWorld,
  THREE,
  WORLD_SCHEMA,
  withDuplicate,
} from "../testing/small-world.ts";

const scratch = new Scratch("small");
afterAll(() => scratch.remove());
const REPLICAS = [0, 1, 2];
/** The quick run takes one in this many histories and orders. */
const STRIDE = sized(24, 1);
const sample = <T>(all: Iterable<T>): T[] => [...all].filter((_, i) => i % STRIDE === 0);

/** Runs `work` with three stores, and scrubs them at the end. */
function inWorld(work: (world: SmallWorld) => void): number {
  const paths = REPLICAS.map(() => scratch.newPath());
  const stores = paths.map((path, i) => openTestDatabase(path, i + 1, WORLD_SCHEMA));
  const reopen = (i: number): ReplicatedDatabase => {
    stores[i]?.close();
    return (stores[i] = openTestDatabase(must(paths[i], "a path"), i + 1, WORLD_SCHEMA));
  };
  const world = new SmallWorld(stores, reopen);
  try {
    work(world);
  } finally {
    for (const database of stores) database.close();
  }
  for (const path of paths) expect(scrubbed(path)).toBe("");
  return world.cases;
}

test("every interleaving of four writes by three replicas and their eight deliveries", { timeout: 0 }, () => {
  const cases = inWorld((world) => {
    for (const scenario of FOUR) for (const history of sample(histories(scenario))) world.run(scenario, history);
  });
  expect(cases).toBeGreaterThan(2000 / STRIDE);
  process.stdout.write(`small scope: ${cases} histories of four writes\n`);
});

test(
  "every interleaving of three writes by three replicas, with any one duplicate or any one restart",
  { timeout: 0 },
  () => {
    const cases = inWorld((world) => {
      for (const scenario of THREE) {
        for (const history of sample(histories(scenario))) {
          for (const duplicated of duplicates(history)) world.run(scenario, duplicated);
          history.forEach((sequence, replica) => {
            sequence.forEach((_, place) => world.run(scenario, history, { replica, place }));
          });
        }
      }
    });
    expect(cases).toBeGreaterThan(2000 / STRIDE);
    process.stdout.write(`small scope: ${cases} histories of three writes with a duplicate or a restart\n`);
  },
);

test(
  "every order of up to four arrivals, with any one duplicate, and a crash after any of them that keeps or loses unsynced data",
  { timeout: 0 },
  () => {
    let cases = 0;
    const template = scratch.newPath();
    openTestDatabase(template, 9, WORLD_SCHEMA).close();
    for (const [i, scenario] of ARRIVALS.entries()) {
      const changes = makeArrivals(scenario);
      const whole = arrive(template, changes, undefined);
      for (const order of sample(permutations(changes))) {
        for (const arrivals of i === 0 ? [order, ...withDuplicate(order)] : [order]) {
          for (let after = -1; after < arrivals.length; after++) {
            for (const kept of after === -1 ? [1] : [0, 1]) {
              expect(arrive(template, arrivals, { after, kept })).toBe(whole);
              cases++;
            }
          }
        }
      }
    }
    expect(cases).toBe((24 * 9 + 24 * 10 * 11 + 24 * 9) / STRIDE);
    process.stdout.write(`small scope: ${cases} orders of four arrivals with duplicates and a crash\n`);
  },
);

function duplicates(history: History): History[] {
  return history.flatMap((sequence, replica) => withDuplicate(sequence).map((it) => history.toSpliced(replica, 1, it)));
}

/** The scenario's changes. Each writer has received all earlier ones. */
function makeArrivals({ makers, writes }: Scenario): Change[] {
  const stores = REPLICAS.map((i) => openTestDatabase(scratch.newPath(), i + 1, WORLD_SCHEMA));
  const wallMs = 1_790_000_000_000;
  const changes = writes.flatMap((write, i) => {
    const [outcome] = stores[makers[i] ?? 0]?.commit([write("", BigInt(wallMs) << 16n)], wallMs) ?? [];
    const change = outcome?.ok === true ? outcome.change : undefined;
    for (const database of i % 2 === 0 ? stores : []) if (change !== undefined) database.apply([change]);
    return change === undefined ? [] : [change];
  });
  for (const database of stores) database.close();
  expect(changes.length).toBe(4);
  return changes;
}

/** Sends changes to a new store one by one, with a check after each and perhaps a crash. Returns the final digest. */
function arrive(
  template: string,
  arrivals: readonly Change[],
  crash: { after: number; kept: number } | undefined,
): string {
  let path = scratch.newPath();
  copyFileSync(template, path);
  const open = (): ReplicatedDatabase => openTestDatabase(path, 9, WORLD_SCHEMA, { walAutocheckpointPages: 0 });
  let database = open();
  const synced = walBytes(path);
  let oracle = new Oracle();
  const receive = (change: Change): void => {
    database.apply([change]);
    oracle.apply(change);
    checkRows(database, oracle, "");
  };
  try {
    arrivals.forEach((change, i) => {
      receive(change);
      if (crash?.after !== i) return;
      const after = crashed(path, crash.kept === 0 ? synced : undefined);
      database.close();
      rmSync(path);
      path = after;
      database = open();
      if (crash.kept === 0) oracle = new Oracle(); // Remote changes are not synced, so all are lost together with their holdings.
      checkRows(database, oracle, "");
      if (crash.kept === 0) expect(database.holdings().size).toBe(0);
    });
    for (const change of arrivals) if (!oracle.holds(change.origin, change.version)) receive(change);
    return database.digest();
  } finally {
    database.close();
    rmSync(path);
  }
}

/** The files as a crash leaves them while the database is open: complete, or with the log cut at `walKept`. */
function crashed(path: string, walKept: number | undefined): string {
  const after = scratch.newPath();
  copyFileSync(path, after);
  if (!existsSync(`${path}-wal`)) return after;
  copyFileSync(`${path}-wal`, `${after}-wal`);
  if (walKept !== undefined) truncateSync(`${after}-wal`, walKept);
  return after;
}

function walBytes(path: string): number {
  return existsSync(`${path}-wal`) ? statSync(`${path}-wal`).size : 0;
}
