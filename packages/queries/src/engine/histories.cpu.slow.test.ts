/**
 * Random schemas, queries and histories at two replicas. Writes race with each other, with reports of their keys, with whole runs and
 * with crashes. Whenever writes pause, every follower must hold what SQLite returns for its query.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Change, type ChangedRow, Rng } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { expect, test } from "vitest";
import { resultOf } from "../testing/follower.ts";
import { commit, type Following, LocalQueries, openStore } from "../testing/local-queries.ts";
import { RandomQueries, type RandomQuery } from "../testing/random-queries.ts";
import { RandomTables } from "../testing/random-tables.ts";

/** `PATINA_PROOF=250 npm test -- engine/histories` runs 10,000 histories. */
const BATCHES = 4 * Number(process.env["PATINA_PROOF"] ?? 1);
const HISTORIES_PER_BATCH = 10;
const QUERIES_PER_REPLICA = 8;
const PAUSES = 4;
const STEPS_PER_PAUSE = 30;

class Replica {
  readonly database: ReplicatedDatabase;
  readonly queries: LocalQueries;
  readonly followed: [RandomQuery, Following][] = [];
  readonly inbox: Change[] = [];
  readonly unreported: ChangedRow[] = [];

  constructor(dir: string, node: number, schemaSql: string, rng: Rng) {
    const path = join(dir, `${node}.db`);
    const tight = { rowsPerChunk: 5, keysPendingMax: 4, matchesMax: 12, groupRowsMax: 4, wholeForMs: 500 };
    this.database = openStore(path, schemaSql, node);
    this.queries = new LocalQueries(path, rng.chance(0.25) ? tight : {});
    this.queries.msPerReading = rng.chance(0.2) ? 3 : 0;
  }

  receive(count: number): void {
    if (this.inbox.length > 0) this.unreported.push(...this.database.apply(this.inbox.splice(0, count)).rows);
  }
}

async function check(replica: Replica, context: string): Promise<void> {
  replica.receive(Infinity);
  replica.queries.report(replica.unreported.splice(0));
  await replica.queries.settle();
  expect([...replica.queries.ended.values()], context).toEqual([]);
  for (const [{ sql, params, isRanked }, follower] of replica.followed) {
    const expected = resultOf(replica.database.read(sql, params), isRanked);
    expect(follower.rows(isRanked), `${context}\n${sql} with ${params.join()}`).toEqual(expected);
  }
}

async function act(rng: Rng, schema: RandomTables, here: Replica, there: Replica): Promise<void> {
  const dice = rng.below(100);
  if (dice < 45) {
    const { change, rows } = commit(here.database, ...Array.from({ length: 1 + rng.below(3) }, () => schema.write()));
    here.unreported.push(...rows);
    if (change !== undefined) there.inbox.push(change);
  } else if (dice < 60) here.receive(1 + rng.below(3));
  else if (dice < 82) here.queries.report(here.unreported.splice(0, 1 + rng.below(4)));
  else if (dice < 99) await here.queries.step();
  else {
    here.unreported.length = 0;
    await here.queries.crash();
  }
}

/** Returns the number of changes that followers have received. */
async function play(seed: number): Promise<number> {
  const rng = new Rng(seed);
  const schema = new RandomTables(rng);
  const queries = new RandomQueries(rng, schema);
  const dir = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "patina-histories-"));
  const [a, b] = [new Replica(dir, 1, schema.sql, rng), new Replica(dir, 2, schema.sql, rng)];
  try {
    for (let pause = 0; pause < PAUSES; pause++) {
      for (const replica of pause < 2 ? [a, b] : []) {
        for (const it of Array.from({ length: QUERIES_PER_REPLICA / 2 }, () => queries.next())) {
          replica.followed.push([
            it,
            await replica.queries.follow(it.sql, it.params, it.isRanked ? "ranked" : "plain"),
          ]);
        }
      }
      for (let i = 0; i < STEPS_PER_PAUSE; i++)
        await (rng.chance(0.5) ? act(rng, schema, a, b) : act(rng, schema, b, a));
      for (const replica of [a, b]) await check(replica, `seed ${seed}\n${schema.sql}`);
    }
    expect(a.database.digest()).toBe(b.database.digest());
    return a.queries.lines.length + b.queries.lines.length;
  } finally {
    for (const part of [a.queries, a.database, b.queries, b.database]) part.close();
    rmSync(dir, { recursive: true, force: true });
  }
}

test.each(Array.from({ length: BATCHES }, (_, i) => i * HISTORIES_PER_BATCH))(
  "histories from seed %i",
  async (first) => {
    let changes = 0;
    for (let seed = first; seed < first + HISTORIES_PER_BATCH; seed++) changes += await play(seed);
    expect(changes).toBeGreaterThan(50 * HISTORIES_PER_BATCH);
  },
);
