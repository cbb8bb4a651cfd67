/** The guards of a restore and of a data directory, on real databases. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hlcToMs, type RowWrite } from "@patina/base";
import {
  authoritiesOf,
  claimStore,
  hasRevocationNotice,
  MemoryObjectStore,
  type ObjectStore,
  takeCheckpoint,
} from "@patina/checkpoint";
import { fingerprintsOf, hostId } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import {
  ACCESS_RECORDS,
  adoptImage,
  describeImage,
  writeFleetRecord,
  mergeImages,
  queryImage,
  ReplicatedDatabase,
  takeImage,
  TOKENS,
} from "@patina/database";
import { newDbId } from "@patina/system";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import {
  factsOfCheckpoint,
  futureStampsFault,
  PLAINTEXT,
  prepareDataDir,
  refuseForeignDatabase,
  withRestoredState,
} from "@patina/backup";
import { latestStampMs, ShutOutWatch, type StartOptions } from "@patina/backup/testing";
import { lowerFutureTimestamps } from "../procedures/future-timestamps.ts";

const HOUR_MS = 3_600_000;
const [A, B, NEW] = ["a".repeat(32), "b".repeat(32), "c".repeat(32)];
const cluster = "iad";
let dir: string;
let nowMs: number;
let objects: MemoryObjectStore;

beforeEach(() => {
  [dir, nowMs] = [mkdtempSync(join(tmpdir(), "patina-admission-")), Date.UTC(2026, 10, 24)];
  objects = new MemoryObjectStore("guarded", () => nowMs);
  write(A, put("a"));
  write(B, put("b"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const pathOf = (node: string): string => join(dir, node, "state.db");
const put = (id: string): RowWrite => ({ table: "t", values: { id } });
const remove = (id: string): RowWrite => ({ ...put(id), deleted: true });
const idsIn = (path: string): string[] => queryImage(path, "SELECT id FROM t ORDER BY id").map(String);
const receive = (node: string, from: string): void => mergeImages(pathOf(node), pathOf(from));
const trust = async (...authorities: string[]) =>
  claimStore(objects, cluster, { authorities, issuer: authorities[0], nodes: [] });

function revocationOf(node: string): RowWrite {
  return {
    table: TOKENS.table,
    values: { id: ACCESS_RECORDS.revocation.key.of(hostId(cluster, node)), hash: JSON.stringify({ at: ++nowMs }) },
  };
}

function storeOf(node: string): ReplicatedDatabase {
  mkdirSync(join(dir, node), { recursive: true });
  const schemaSql = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
  return new ReplicatedDatabase({
    path: pathOf(node),
    cluster: { name: cluster, generation: 1 },
    node,
    newDbId,
    schemaSql,
  });
}

function write(node: string, row: RowWrite, aheadMs = 0): void {
  const database = storeOf(node);
  expect(database.commit([{ kind: "rows", rows: [row] }], ++nowMs + aheadMs)).toMatchObject([{ ok: true }]);
  database.close();
}

async function checkpoint(node: string, authority?: string): Promise<void> {
  const path = join(dir, `image-${++nowMs}`);
  const taker = { node, authority, origin: "0".repeat(48), version: "test" };
  const facts = factsOfCheckpoint(await takeImage(pathOf(node), path), taker, { level: "base", atMs: nowMs });
  await takeCheckpoint({ objects, cluster, path, facts });
}

/** What a new host starts with. */
async function restored(more: Partial<StartOptions> = {}): Promise<{ rows: string[]; aside: string[] }> {
  const nodeDir = join(dir, NEW);
  rmSync(nodeDir, { recursive: true, force: true });
  await prepareDataDir({ objects, cluster, nodeDir, bootstrap: true, say: () => undefined, ...more });
  const files = readdirSync(nodeDir).filter((name) => name.endsWith(".ndjson"));
  const aside = files.flatMap((name) => readFileSync(join(nodeDir, name), "utf8").match(/(?<="id":")\w+/g) ?? []);
  return { rows: idsIn(pathOf(NEW)), aside };
}

test("stamps from the future are put aside, unless only the store's clock makes them look so", async () => {
  await checkpoint(B);
  receive(B, A);
  write(B, put("early"), HOUR_MS);
  await checkpoint(B);
  expect(await restored()).toEqual({ rows: ["a", "b"], aside: ["early"] });
  expect(await restored({ wallMs: () => nowMs + HOUR_MS })).toEqual({ rows: ["a", "b", "early"], aside: [] });
});

test("a refused branch does not fall due while members run", () => {
  const admission = { clock: { nowMs: HOUR_MS, behindMs: 0 }, revoked: [], ended: new Map<string, number>() };
  expect([true, false].map((hasMembers) => latestStampMs({ ...admission, hasMembers }, 1))).toEqual([1, HOUR_MS]);
});

test("the only checkpoint is restored in any case", async () => {
  write(B, revocationOf(B), HOUR_MS);
  await checkpoint(B);
  expect((await restored()).rows).toEqual(["b"]);
});

test("a revoked host's versions count if it stored them before, or if a member holds them", async () => {
  await checkpoint(B);
  write(A, revocationOf(B));
  await checkpoint(A);
  write(B, put("late"));
  await checkpoint(B);
  write(B, revocationOf(B));
  await checkpoint(B);
  expect(await restored()).toEqual({ rows: ["a", "b"], aside: ["late"] });
  receive(A, B);
  write(B, put("later"));
  write(B, revocationOf(A));
  await checkpoint(A);
  await checkpoint(B);
  expect(await restored()).toEqual({ rows: ["a", "b", "late"], aside: ["later"] });
});

test("a revocation that only its own host has stored stays in force", async () => {
  await checkpoint(B);
  write(B, revocationOf(B));
  await checkpoint(B);
  await restored();
  expect(queryImage(pathOf(NEW), `SELECT id FROM ${TOKENS.rows}`).join()).toContain(B);
});

test("only the last round of a rotation ends an authority, and an operator can adopt it again", async () => {
  for (const authorities of [["old"], ["old", "new"], ["old"]]) await trust(...authorities);
  expect((await authoritiesOf(objects, cluster)).ended.size).toBe(0);
  await checkpoint(B, "old");
  await trust("new");
  await trust("old");
  write(B, put("late"));
  await checkpoint(B, "old");
  await checkpoint(A, "new");
  expect(await restored()).toEqual({ rows: ["a", "b"], aside: ["late"] });
  await claimStore(objects, cluster, { authorities: ["old"], nodes: [] }, true);
  expect((await restored()).rows).toContain("late");
});

test("an operator's restore lowers stamps, and brings no deleted row back", async () => {
  for (const row of [put("again"), remove("again")]) write(A, row);
  receive(B, A);
  write(B, put("right"));
  receive(A, B);
  for (const row of [put("again"), put("contested"), remove("b")]) write(B, row, HOUR_MS);
  for (const row of [put("contested"), remove("contested")]) write(A, row);
  for (const node of [A, B]) await checkpoint(node);
  const wanted = { objects, cluster, which: "latest", prefix: join(dir, "restore-") };
  await withRestoredState(wanted, async (state) => {
    await lowerFutureTimestamps(wanted, state, nowMs);
    const { hlc, digest } = describeImage(state.database);
    expect([idsIn(state.database), hlcToMs(BigInt(hlc))]).toEqual([["a", "again", "right"], nowMs]);
    adoptImage(state.database, { cluster, digest, generation: 2 });
  });
});

test("a database of an unknown authority needs the store's word, or without one its own node", async () => {
  const issuer = new Issuer(nowMs);
  const authority = await issuer.authority(cluster);
  const open = async (owner: string, node: string, store?: ObjectStore): Promise<void> =>
    refuseForeignDatabase(
      { node_dir: join(dir, owner), cluster: { name: cluster } },
      await issuer.credentials(authority, { node }),
      store,
    );
  const own = fingerprintsOf(authority.certificate);
  await trust(...own);
  await open(A, B, objects);
  writeFleetRecord(pathOf(A), { node: A, authorities: ["other"] });
  await open(A, A);
  await expect(open(A, B)).rejects.toThrow("another fleet");
  await expect(open(A, A, objects)).rejects.toThrow("another fleet");
  await checkpoint(A);
  await restored();
  await open(NEW, NEW, objects);
  await trust("other", ...own);
  await open(A, B, objects);
});

test("stamps from the future are a finding until they fall due", () => {
  write(A, put("early"), HOUR_MS);
  const database = storeOf(A);
  const faults = [nowMs, nowMs + HOUR_MS].map((atMs) => futureStampsFault(database, atMs));
  database.close();
  expect(faults).toEqual([expect.stringContaining("region restore --region iad"), undefined]);
});

test("a revoked host learns so from the store, and is unready only while it is alone", async () => {
  let isAlone = false;
  const watchAt = (nodeId: string): ShutOutWatch => {
    const database = storeOf(nodeId);
    const watch = new ShutOutWatch({
      objects,
      database,
      nodeId,
      claimant: () => PLAINTEXT,
      isAlone: () => isAlone,
      onFailed: (thrown) => expect.unreachable(String(thrown)),
    });
    onTestFinished(() => {
      watch.close();
      database.close();
    });
    return watch;
  };
  write(A, revocationOf(B));
  watchAt(A);
  await expect.poll(async () => hasRevocationNotice(objects, cluster, B), { message: "the notice" }).toBe(true);
  const watch = watchAt(B);
  await expect.poll(() => watch.fault).toContain("revoked");
  expect(watch.whyUnready).toBeUndefined();
  isAlone = true;
  expect(watch.whyUnready?.message).toContain("revoked");
});
