/** An image and the deltas after it lead to exactly the state that they were taken of. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { type Holdings, holdingsHash, must, Ranges, Rng, type Write } from "@patina/base";
import * as fc from "fast-check";
import { sized } from "@patina/base/testing";
import { afterAll, describe, expect, test } from "vitest";
import { adoptImage } from "../adopt-image.ts";
import { takeDelta } from "../files/delta.ts";
import { takeImage } from "../files/image.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '');";
const WALL_MS = 1_790_000_000_000;
const scratch = new Scratch("delta");
afterAll(() => scratch.remove());

const put = (id: string, v: string): Write => ({ kind: "rows", rows: [{ table: "t", values: { id, v } }] });
const remove = (id: string): Write => ({
  kind: "statements",
  statements: [{ sql: "DELETE FROM t WHERE id = ?", params: [id] }],
});

function write(database: ReplicatedDatabase, writes: readonly Write[], wallMs = WALL_MS): void {
  for (const outcome of database.commit(writes, wallMs)) if (!outcome.ok) throw outcome.error;
}

/** Sends everything that `from` holds and `to` lacks. */
function catchUp(from: ReplicatedDatabase, to: ReplicatedDatabase): void {
  for (const [origin, { head }] of from.holdings()) {
    const had = to.holdings().get(origin)?.head ?? 0;
    if (head <= had) continue;
    const { changes, empty } = from.extract(origin, Ranges.of(had + 1, head), Infinity);
    to.apply(changes, [{ origin, versions: empty }], from.dependencies());
  }
}

function taken(database: ReplicatedDatabase, path: string, since: Holdings) {
  database.makeDurable();
  const deltaPath = scratch.newPath();
  const delta = takeDelta(path, since, deltaPath);
  return { deltaPath, delta };
}

describe("deltas", () => {
  test("a base and its deltas, taken at any moments, lead to the last state", async () => {
    const history = fc.array(
      fc.oneof(
        {
          weight: 6,
          arbitrary: fc.record({
            kind: fc.constant("put" as const),
            id: fc.nat(9),
            v: fc.string({ maxLength: 4 }),
            at: fc.nat(1),
          }),
        },
        { weight: 2, arbitrary: fc.record({ kind: fc.constant("delete" as const), id: fc.nat(9), at: fc.nat(1) }) },
        { weight: 1, arbitrary: fc.record({ kind: fc.constant("sync" as const) }) },
        { weight: 2, arbitrary: fc.record({ kind: fc.constant("delta" as const), depth: fc.nat(3) }) },
      ),
      { minLength: 5, maxLength: 40 },
    );
    await fc.assert(
      fc.property(history, async (steps) => {
        const paths = [scratch.newPath(), scratch.newPath()] as const;
        const stores = [openTestDatabase(paths[0], 1, SCHEMA), openTestDatabase(paths[1], 2, SCHEMA)] as const;
        write(stores[0], [put("first", "x")]);
        const image = scratch.newPath();
        const base = await takeImage(paths[0], image);
        // A growing chain. Like a longer level, a delta may skip the ones before it.
        const chain: { path: string; digest: string }[] = [];
        const points: Holdings[] = [stores[0].holdings()];
        for (const step of [...steps, { kind: "sync" as const }, { kind: "delta" as const, depth: 0 }]) {
          if (step.kind === "put") write(stores[step.at as 0 | 1], [put(`k${step.id}`, step.v)]);
          if (step.kind === "delete") write(stores[step.at as 0 | 1], [remove(`k${step.id}`)]);
          if (step.kind === "sync") catchUp(stores[0], stores[1]);
          if (step.kind === "sync") catchUp(stores[1], stores[0]);
          if (step.kind !== "delta") continue;
          const keep = Math.max(0, chain.length - step.depth);
          const { deltaPath, delta } = taken(stores[0], paths[0], must(points[keep], "a point"));
          if (delta.kind !== "delta") throw new Error(delta.kind);
          chain.length = keep;
          points.length = keep + 1;
          chain.push({ path: deltaPath, digest: delta.facts.digest });
          points.push(stores[0].holdings());
        }
        adoptImage(image, { cluster: "iad", digest: base.digest, deltas: chain, generation: 1 });
        const restored = openTestDatabase(image, 3, SCHEMA);
        expect(restored.digest()).toBe(stores[0].digest());
        expect(holdingsHash(restored.holdings())).toBe(holdingsHash(stores[0].holdings()));
        expect(restored.read("SELECT id, v FROM t ORDER BY id")).toEqual(
          stores[0].read("SELECT id, v FROM t ORDER BY id"),
        );
        for (const database of [...stores, restored]) database.close();
        expect(scrubbed(image)).toBe("");
      }),
      { numRuns: sized(15, 60) },
    );
  });

  test("refuses a delta since a later state, since a state with forgotten deletions, and with too many changes", () => {
    const [path, otherPath] = [scratch.newPath(), scratch.newPath()];
    const [database, other] = [openTestDatabase(path, 1, SCHEMA), openTestDatabase(otherPath, 2, SCHEMA)];
    write(other, [put("theirs", "x")]);
    expect(taken(database, path, other.holdings()).delta.kind).toBe("behind");

    write(database, [put("a", "1"), put("b", "2")]);
    const before = database.holdings();
    write(database, [remove("a")], WALL_MS + 1);
    expect(taken(database, path, before).delta).toMatchObject({ kind: "delta", changes: 1 });
    database.deletions.startPurge(
      new Map([[database.origin, 3]]),
      database.highWater() + 1n,
      database.highWater() + 1n,
    );
    while (database.maintain(100));
    expect(taken(database, path, before).delta.kind).toBe("collected");
    expect(taken(database, path, database.holdings()).delta).toMatchObject({ kind: "delta", changes: 0 });

    write(
      database,
      Array.from({ length: 10 }, (_, i) => put(`k${i}`, "x")),
    );
    database.makeDurable();
    expect(takeDelta(path, before, scratch.newPath(), { changesMax: 9 }).kind).toBe("collected");
    const since = new Map([[database.origin, { head: 3, gaps: Ranges.empty }]]);
    expect(takeDelta(path, since, scratch.newPath(), { changesMax: 9 }).kind).toBe("too-long");
    for (const open of [database, other]) open.close();
  });

  test("data dropped since the base is erased in the copy too, and no delta shows a half-erased state", async () => {
    const path = scratch.newPath();
    const database = openTestDatabase(path, 1, SCHEMA);
    const narrow = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
    write(database, [put("a", "1"), put("b", "2"), put("c", "3")]);
    write(database, [{ kind: "rows", rows: [must(database.schemas.plan(narrow, ["t.v"]).write, "a schema")] }]);
    const image = scratch.newPath();
    const base = await takeImage(path, image);
    const since = database.holdings();
    write(database, [{ kind: "rows", rows: [database.schemas.buildDropWrite(["t.v"])] }]);
    database.maintain(1);
    expect(taken(database, path, since).delta.kind).toBe("behind");
    while (database.maintain(1));
    const { deltaPath, delta } = taken(database, path, since);
    if (delta.kind !== "delta") throw new Error(delta.kind);
    const adopt = { cluster: "iad", digest: base.digest, generation: 1 };
    adoptImage(image, { ...adopt, deltas: [{ path: deltaPath, digest: delta.facts.digest }] });
    const restored = openTestDatabase(image, 3, SCHEMA);
    expect([restored.digest(), restored.read("SELECT * FROM t")]).toEqual([
      database.digest(),
      database.read("SELECT * FROM t"),
    ]);
    for (const each of [database, restored]) each.close();
  });

  test("refuses a damaged delta, whichever byte is wrong", async () => {
    const path = scratch.newPath();
    const database = openTestDatabase(path, 1, SCHEMA);
    write(database, [put("a", "1")]);
    const image = scratch.newPath();
    const base = await takeImage(path, image);
    const since = database.holdings();
    write(database, [put("b", "some value"), put("a", "other")]);
    const { deltaPath, delta } = taken(database, path, since);
    if (delta.kind !== "delta") throw new Error(delta.kind);
    database.close();
    const sound = readFileSync(deltaPath);
    const rng = new Rng(7);
    for (let round = 0; round < 60; round++) {
      const at = rng.below(sound.length);
      const broken = Buffer.from(sound);
      broken.writeUInt8(broken.readUInt8(at) ^ (1 << rng.below(8)), at);
      writeFileSync(deltaPath, round % 6 === 0 ? sound.subarray(0, at) : broken);
      const copy = scratch.newPath();
      copyFileSync(image, copy);
      const adopt = { cluster: "iad", digest: base.digest, generation: 1 };
      const attempt = (): void =>
        adoptImage(copy, { ...adopt, deltas: [{ path: deltaPath, digest: delta.facts.digest }] });
      // A change without a meaning, such as in a stamp's padding, may pass: the digest decides.
      try {
        attempt();
      } catch (thrown) {
        expect(thrown).toMatchObject({ code: "checkpoint-damaged" });
        continue;
      }
      const restored = openTestDatabase(copy, 3, SCHEMA);
      expect(restored.digest()).toBe(delta.facts.digest);
      restored.close();
    }
  });
});
