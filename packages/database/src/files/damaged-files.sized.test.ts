/**
 * A restore either accepts a damaged delta or image, or reports `checkpoint-damaged`. The files go straight to the
 * readers, as if the manifest had the hash of the damaged content.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { AppError, ByteWriter, HLC_MAX, must, Ranges, Rng, VERSION_MAX } from "@patina/base";
import { FUZZ_TEST, mutateBytes, searchOf, sized } from "@patina/base/testing";
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { adoptImage } from "../adopt-image.ts";
import { inImage } from "../image-checks.ts";
import { rowsTable } from "../tables/layout.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { type DeltaPart, encodePart, MAGIC } from "./delta-format.ts";
import { readDelta, takeDelta } from "./delta.ts";
import { takeImage } from "./image.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '', n INTEGER, r REAL);";
const scratch = new Scratch("damaged-files");
afterAll(() => scratch.remove());

interface StoredFile {
  readonly bytes: Uint8Array;
  readonly digest: string;
}

/** The delta has an insertion, an update, a deletion and an overwritten version. */
async function takeCheckpoint(): Promise<{ origin: string; image: StoredFile; delta: StoredFile }> {
  const [path, imagePath, deltaPath] = [scratch.newPath(), scratch.newPath(), scratch.newPath()];
  const database = openTestDatabase(path, 1, SCHEMA);
  const write = (sql: string): void => {
    const outcomes = database.commit([{ kind: "statements", statements: [{ sql, params: [] }] }], 1_790_000_000_000);
    for (const outcome of outcomes) if (!outcome.ok) throw outcome.error;
  };
  write("INSERT INTO t (id) VALUES ('a'), ('b')");
  const { digest } = await takeImage(path, imagePath);
  const since = database.holdings();
  write("INSERT INTO t (id, v, n, r) VALUES ('c', 'new', 300, 0.5)");
  write("UPDATE t SET v = 'first' WHERE id = 'a'");
  write("UPDATE t SET v = 'second' WHERE id = 'a'");
  write("DELETE FROM t WHERE id = 'b'");
  database.makeDurable();
  takeDelta(path, since, deltaPath);
  const delta = { bytes: readFileSync(deltaPath), digest: database.digest() };
  database.close();
  return { origin: database.origin, image: { bytes: readFileSync(imagePath), digest }, delta };
}

const { origin, image, delta } = await takeCheckpoint();
const deltaPath = scratch.newPath();

function read(bytes: Uint8Array): DeltaPart[] {
  writeFileSync(deltaPath, bytes);
  return [...readDelta(deltaPath)];
}

function restore(imageBytes: Uint8Array, deltaBytes?: Uint8Array): void {
  const path = scratch.newPath();
  writeFileSync(path, imageBytes);
  if (deltaBytes !== undefined) writeFileSync(deltaPath, deltaBytes);
  const deltas = deltaBytes === undefined ? [] : [{ path: deltaPath, digest: delta.digest }];
  try {
    adoptImage(path, { cluster: "iad", digest: image.digest, generation: 1, deltas });
  } finally {
    rmSync(path);
  }
}

/** Rethrows every error other than `checkpoint-damaged`. */
function outcomeOf(attempt: () => unknown): "accepted" | "damaged" {
  try {
    attempt();
    return "accepted";
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "checkpoint-damaged") return "damaged";
    throw thrown;
  }
}

async function expectOnlyDamage<Input>(
  inputs: fc.Arbitrary<Input>,
  runs: number,
  attempt: (input: Input) => unknown,
): Promise<void> {
  await fc.assert(
    fc.property(inputs, (input) => void outcomeOf(() => attempt(input))),
    searchOf(runs),
  );
}

const fileOf = (part: Uint8Array): Uint8Array => Buffer.concat([MAGIC, new ByteWriter().u32(part.length).done(), part]);
const withRanges = (text: string): Uint8Array => fileOf(new ByteWriter().varint(0).u8(1).hex(origin).text(text).done());
const mutated = (bytes: Uint8Array): fc.Arbitrary<Uint8Array> =>
  fc.noBias(fc.nat()).map((seed) => mutateBytes(bytes, new Rng(seed)));
const { changes, empties } = must(read(delta.bytes)[0], "a part");

test("the undamaged files are accepted", () => {
  expect([changes.length, empties.length]).toEqual([3, 1]);
  expect(outcomeOf(() => restore(image.bytes, delta.bytes))).toBe("accepted");
  expect(read(withRanges("1-4,17-290"))[0]?.empties[0]?.versions.size).toBe(278);
});

test.each(["1-4.17-290", "0-4", "-4", "1,,2", "x", "4-1", "1-2-3", `1-${VERSION_MAX + 1}`])(
  "a delta with the versions %s is damaged",
  (text) => {
    expect(outcomeOf(() => read(withRanges(text)))).toBe("damaged");
  },
);

test("a delta with damaged bytes is read or reported as damaged", FUZZ_TEST, async () => {
  const ranges = fc.string({ unit: fc.constantFrom(..."0149-,.e ", "9".repeat(16)) }).map(withRanges);
  const files = fc.oneof(mutated(delta.bytes), mutated(encodePart(changes, empties[0])).map(fileOf), ranges);
  await expectOnlyDamage(files, sized(600, 5000), read);
});

test("a well-formed delta with damaged changes is restored or reported as damaged", FUZZ_TEST, async () => {
  const version = fc.oneof(fc.integer({ min: 1, max: 7 }), fc.constant(VERSION_MAX));
  const anyOrigin = fc.constantFrom(origin, "0".repeat(48), "f".repeat(48));
  const damagedChanges = changes.map((change) =>
    fc
      .record(
        { origin: anyOrigin, version, hlc: fc.bigInt(0n, HLC_MAX), body: mutated(change.body) },
        { requiredKeys: [] },
      )
      .map((damage) => ({ ...change, ...damage })),
  );
  const empty = fc.record({
    origin: anyOrigin,
    versions: fc.tuple(version, version).map((span) => Ranges.of(...span)),
  });
  const files = fc.tuple(fc.tuple(...damagedChanges), empty).map((part) => fileOf(encodePart(...part)));
  await expectOnlyDamage(files, sized(15, 200), (bytes) => restore(image.bytes, bytes));
});

test("an image with a corrupt page is restored or reported as damaged", FUZZ_TEST, async () => {
  const pageBytes = Buffer.from(image.bytes).readUInt16BE(16);
  const pages = fc.noBias(fc.nat(image.bytes.length / pageBytes - 1));
  await expectOnlyDamage(
    fc.tuple(pages, fc.constantFrom(delta.bytes, undefined)),
    sized(15, 200),
    ([page, deltaBytes]) => restore(image.bytes.with(page * pageBytes, 0xff), deltaBytes),
  );
});

test("an image with a damaged column name is damaged", () => {
  const path = scratch.newPath();
  writeFileSync(path, image.bytes);
  inImage(path, (db) => db.exec(`ALTER TABLE "${rowsTable("t")}" RENAME COLUMN v TO w`));
  expect(outcomeOf(() => restore(readFileSync(path)))).toBe("damaged");
});
