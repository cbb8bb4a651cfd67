/**
 * Sweeps awkward values through every kind of column, and compares the results with a recording of 0.7.0. This decides
 * whether a newer SQLite is safe: see "Neighbouring releases must store the same values" in architecture.md.
 *
 * A write must store the same values and send the same bytes as in that release. Its agents therefore accept today's
 * changes, and find their own values in the file after a downgrade.
 *
 * To add cases, copy this file and `testing/sweep*.ts` into a checkout of the release, run the test there with
 * PATINA_RECORD_VALUES=1, and copy the recording back. Never record with later code to make a difference go away.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";
import { type Change, must } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "./testing/scratch-database.ts";
import { commitEach, evaluateExpressions, type Results, statement, type Sweep, SWEEPS } from "./testing/sweep.ts";

const RECORDING = new URL("./testing/e1dc80935-values.br", import.meta.url);
const DIFFERENCES_SHOWN_MAX = 20;
const [WRITER, PEER] = [1, 2];

interface RecordedSweep {
  /** The results of `Sweep.writeAll`. */
  readonly all: { readonly outcomes: Results; readonly stored: Results };
  /** The replica that `Sweep.writeOnce` left. */
  readonly once: {
    readonly file: Uint8Array;
    readonly changes: readonly Change[];
    readonly digest: string;
    readonly stored: Results;
  };
}

interface Recording {
  readonly sweeps: Readonly<Record<string, RecordedSweep>>;
  readonly expressions: Results;
}

interface Replica {
  readonly database: ReplicatedDatabase;
  readonly path: string;
}

const scratch = new Scratch("released-values");
afterAll(() => scratch.remove());

function record(sweep: Sweep): RecordedSweep {
  const full = openTestDatabase(scratch.newPath(), WRITER, sweep.schemaSql);
  const all = { outcomes: sweep.writeAll(full).outcomes, stored: sweep.read(full) };
  full.close();
  const path = scratch.newPath();
  const small = openTestDatabase(path, WRITER, sweep.schemaSql);
  const once = { changes: sweep.writeOnce(small).changes, digest: small.digest(), stored: sweep.read(small) };
  small.close();
  return { all, once: { ...once, file: readFileSync(path) } };
}

if (process.env["PATINA_RECORD_VALUES"] === "1") {
  const sweeps = Object.fromEntries(SWEEPS.map((sweep) => [sweep.name, record(sweep)]));
  const recording: Recording = { sweeps, expressions: evaluateExpressions() };
  writeFileSync(RECORDING, brotliCompressSync(serialize(recording)));
}

// Node keeps this format readable by later versions, and it has bigints and bytes, which JSON lacks.
const released = deserialize(brotliDecompressSync(readFileSync(RECORDING))) as Recording;

function open({ schemaSql }: Sweep, node: number, file?: Uint8Array): Replica {
  const path = scratch.newPath();
  if (file !== undefined) writeFileSync(path, file);
  const database = openTestDatabase(path, node, schemaSql);
  onTestFinished(() => database.close());
  return { database, path };
}

function expectSame(now: Results, then: Results): void {
  const differences = Object.keys({ ...then, ...now })
    .filter((name) => now[name] !== then[name])
    .map((name) => `${name}: was ${JSON.stringify(then[name])}, is ${JSON.stringify(now[name])}`);
  expect.soft(differences.slice(0, DIFFERENCES_SHOWN_MAX), `${differences.length} cases differ`).toEqual([]);
}

/** Unlike the scrub, SQLite's own check evaluates CHECKs and generated columns, and compares indexes with their rows. */
function expectIntact({ path }: Replica): void {
  expect.soft(scrubbed(path)).toBe("");
  const db = new Database(path);
  onTestFinished(() => void db.close());
  expect.soft(db.prepare("PRAGMA integrity_check").pluck().all()).toEqual(["ok"]);
}

function receive(sweep: Sweep, changes: readonly Change[]): Replica {
  const peer = open(sweep, PEER);
  expect.soft(peer.database.apply(changes).quarantined.map(({ reason }) => reason)).toEqual([]);
  return peer;
}

function expectReplica(sweep: Sweep, replica: Replica, wanted: { digest: string; stored: Results }): void {
  expect.soft(replica.database.digest()).toBe(wanted.digest);
  expectSame(sweep.read(replica.database), wanted.stored);
  expectIntact(replica);
}

/** SQLite converts all values of a row again when any column is updated, and must find its index entries to delete it. */
function expectWritable(sweep: Sweep, replica: Replica, stored: Results): void {
  const runOnEachTable = (sqlFor: (table: string) => string): void => {
    const writes = new Map(sweep.tables.map((table) => [table, statement(sqlFor(table))]));
    const { outcomes } = commitEach(replica.database, writes);
    expect.soft(Object.entries(outcomes).filter(([, outcome]) => !outcome.startsWith("sends"))).toEqual([]);
    expectIntact(replica);
  };
  runOnEachTable((table) => `UPDATE ${table} SET other = 1`);
  expectSame(sweep.read(replica.database), stored);
  runOnEachTable((table) => `DELETE FROM ${table} WHERE other = 1`);
}

describe.each(SWEEPS)("$name", (sweep) => {
  const { all, once } = must(released.sweeps[sweep.name], `a recording of ${sweep.name}`);

  test("each write stores and sends what it did in the release, and a peer agrees", () => {
    const writer = open(sweep, WRITER);
    const { outcomes, changes } = sweep.writeAll(writer.database);
    expectSame(outcomes, all.outcomes);
    const wanted = { digest: writer.database.digest(), stored: all.stored };
    for (const replica of [writer, receive(sweep, changes)]) expectReplica(sweep, replica, wanted);
  });

  test("the release's file opens with the same digest and values, and its rows can be written", () => {
    const upgraded = open(sweep, WRITER, once.file);
    expectReplica(sweep, upgraded, once);
    expectWritable(sweep, upgraded, once.stored);
  });

  test("the release's changes give a peer the same digest and values, and their rows can be written", () => {
    const peer = receive(sweep, once.changes);
    expectReplica(sweep, peer, once);
    expectWritable(sweep, peer, once.stored);
  });
});

test("expressions that a schema may contain have the same results as in the release", () => {
  expectSame(evaluateExpressions(), released.expressions);
});
