/**
 * Stores under test, each with its oracle and its twin, a plain SQLite database. Every step is done to all
 * three, and then their rows, holdings, digests and stamps must agree. A difference throws the expected and the actual
 * value.
 */
import { equal, ok } from "node:assert/strict";
import { copyFileSync, existsSync, statSync, truncateSync } from "node:fs";
import {
  type Change,
  heldVersions,
  type Holdings,
  must,
  type OriginId,
  type Range,
  Ranges,
  type RowWrite,
  type Write,
} from "@patina/base";
import { adoptImage } from "../adopt-image.ts";
import { takeImage } from "../files/image.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { Oracle, type OracleRow, idOf, readBody } from "./oracle.ts";
import { dbIdOf, openTestDatabase, type Scratch, scrubbed } from "./scratch-database.ts";
import { Twin } from "./twin.ts";

export interface Node {
  readonly index: number;
  path: string;
  database: ReplicatedDatabase;
  oracle: Oracle;
  twin: Twin;
  wallMs: number;
  /** The speed of its wall clock: 1, 0 if it stands still, or 10 if it drifts. */
  rate: number;
  /** The state that a power loss certainly leaves, and every later state, any of which it may leave instead. */
  syncedBytes: number;
  readonly survivors: Oracle[];
}

const TICK_MS = 7;

export class Fleet {
  readonly nodes: Node[];
  /** Every change of any node, with its original bytes. */
  readonly log: Change[] = [];
  /** Every write that any node was asked for, so that steps can repeat one. */
  readonly writes: Write[] = [];
  readonly #rows = new Map<string, readonly OracleRow[]>();
  readonly #scratch: Scratch;
  readonly #schemaSql: string;
  #databases = 0;

  constructor(size: number, schemaSql: string, wallMs: number, scratch: Scratch) {
    this.#scratch = scratch;
    this.#schemaSql = schemaSql;
    this.nodes = Array.from({ length: size }, (_, index) => {
      const path = scratch.newPath();
      const database = this.#open(path, index);
      const twin = new Twin(schemaSql);
      const clock = { wallMs, rate: 1 };
      return { index, path, database, oracle: new Oracle(), twin, ...clock, syncedBytes: 0, survivors: [] };
    });
    for (const node of this.nodes) this.#markSynced(node);
  }

  close(): void {
    for (const { database, twin } of this.nodes) {
      database.close();
      twin.close();
    }
  }

  /** A local write. It must have the same effect as on the twin. */
  write(node: Node, write: Write): void {
    this.writes.push(write);
    const { database, oracle, twin } = node;
    const [before, digest, held] = [twin.states(), database.digest(), oracle.heldText()];
    const isStamped = write.kind === "rows" && write.rows.some(({ stamp }) => stamp !== undefined);
    const isVoid = isStamped && this.#isOutranked(node, write.rows[0]);
    const affected = isVoid ? [0] : twin.run(write);
    const outcome = must(database.commit([write], node.wallMs)[0], "an outcome");
    equal(outcome.ok, affected !== undefined, outcome.ok ? "it should have failed" : outcome.error.message);
    if (!outcome.ok || affected === undefined)
      return equal(database.digest(), digest, "a failed write changed the digest");
    if (write.kind === "statements") equal(String(outcome.rowsAffected), String(affected), "rows affected");
    const moved = differences(before, twin.states());
    const { change } = outcome;
    if (change === undefined) {
      equal([...moved].join(), "", "rows changed and no version was made");
      equal(database.digest(), digest, "a write that did nothing changed the digest");
      return equal(heldTextOf(database.holdings()), held, "a write that did nothing changed the holdings");
    }
    this.#checkNew(node, change, write, moved);
    oracle.apply(change);
    this.log.push(change);
    this.#rows.set(versionId(change), readBody(change));
    this.#markSynced(node);
  }

  /** Changes arrive with their original bytes, perhaps not for the first time. */
  deliver(node: Node, changes: readonly Change[]): void {
    const fresh = new Set(changes.filter((it) => !node.oracle.holds(it.origin, it.version)).map(versionId));
    const outcome = node.database.apply(changes);
    equal(outcome.applied, fresh.size, "changes applied");
    equal(outcome.quarantined.length, 0, outcome.quarantined[0]?.reason);
    for (const change of changes) for (const row of node.oracle.apply(change)) node.twin.set(row);
    node.survivors.push(node.oracle.clone());
  }

  /** A round of anti-entropy: `from` sends about `bytesMax` of what `to` lacks, read back from its rows. */
  repair(to: Node, from: Node, bytesMax: number): void {
    for (const [origin, versions] of from.oracle.held) {
      if (origin === to.database.origin) continue;
      const missing = [...versions].filter((version) => !to.oracle.holds(origin, version));
      if (missing.length === 0) continue;
      const wanted = Ranges.from(missing.map((version): Range => [version, version]));
      const { changes, empty } = from.database.extract(origin, wanted, bytesMax);
      this.#checkExtract(from, origin, wanted, changes, empty);
      equal(mapText(from.database.dependencies()), mapText(from.oracle.dependencies()), "dependencies");
      const dependencies = new Map([...from.oracle.dependencies()].filter(([of]) => of !== to.database.origin));
      to.database.apply(changes, [{ origin, versions: empty }], dependencies);
      for (const change of changes) for (const row of to.oracle.apply(change)) to.twin.set(row);
      for (const [low, high] of empty.spans) for (let v = low; v <= high; v++) to.oracle.hold(origin, v);
      for (const [of, head] of dependencies) to.oracle.dependOn(of, head);
      to.survivors.push(to.oracle.clone());
    }
  }

  reopen(node: Node): void {
    node.database.close();
    node.database = this.#open(node.path, node.index);
    this.#markSynced(node);
  }

  /** A power loss: the file survives, with any part of the write-ahead log that includes the last sync. */
  losePower(node: Node, keptShare: number): void {
    const written = walBytes(node.path);
    const after = this.#scratch.newPath();
    copyFileSync(node.path, after);
    if (written > 0) {
      copyFileSync(`${node.path}-wal`, `${after}-wal`);
      truncateSync(`${after}-wal`, node.syncedBytes + Math.floor((written - node.syncedBytes) * keptShare));
    }
    node.database.close();
    node.path = after;
    node.database = this.#open(after, node.index);
    const left = heldTextOf(node.database.holdings());
    const survivor = node.survivors.findLast((oracle) => oracle.heldText() === left);
    ok(survivor !== undefined, `power loss left what never was a state: ${left}`);
    node.oracle = survivor.clone();
    this.#rewriteTwin(node);
    this.#markSynced(node);
  }

  /** An image of `from` becomes the database of `node`, with a new origin. */
  async adopt(node: Node, from: Node): Promise<void> {
    const image = this.#scratch.newPath();
    const facts = await takeImage(from.path, image);
    equal(facts.digest, from.database.digest(), "the image's digest");
    equal(facts.isWhole, from.oracle.isComplete, "whether the image is whole");
    adoptImage(image, { cluster: facts.cluster, digest: facts.digest, generation: 1 });
    node.database.close();
    node.path = image;
    node.database = this.#open(image, node.index, ++this.#databases);
    ok(!this.log.some(({ origin }) => origin === node.database.origin), "an adopted image is a new origin");
    node.oracle = from.oracle.clone();
    this.#rewriteTwin(node);
    this.#markSynced(node);
  }

  /** Advances every clock by a tick, each at its own rate. */
  tick(): void {
    for (const node of this.nodes) node.wallMs += TICK_MS * node.rate;
  }

  /** Checks everything that must always hold. A scrub reads the whole file, so only the nodes in `scrubs` get one. */
  check(scrubs: readonly Node[]): void {
    for (const node of this.nodes) checkNode(node);
    for (const a of this.nodes) for (const b of this.nodes) if (a.index < b.index) checkPair(a, b);
    for (const { path } of scrubs) equal(scrubbed(path), "", "scrub found");
  }

  #open(path: string, index: number, database = 0): ReplicatedDatabase {
    const newDbId = (): string => dbIdOf(index * 1000 + database);
    return openTestDatabase(path, index + 1, this.#schemaSql, { newDbId, walAutocheckpointPages: 0 });
  }

  #markSynced(node: Node): void {
    node.syncedBytes = walBytes(node.path);
    node.survivors.length = 0;
    node.survivors.push(node.oracle.clone());
  }

  #rewriteTwin(node: Node): void {
    node.twin.close();
    node.twin = new Twin(this.#schemaSql);
    for (const row of node.oracle.winners.values()) node.twin.set(row);
  }

  /** Whether a row with its own stamp is older than the current row, or equal to it. */
  #isOutranked({ oracle, twin }: Node, row: RowWrite | undefined): boolean {
    const { table, deleted, stamp } = must(row, "a row");
    const last = oracle.winners.get(idOf({ table, key: twin.keyOf(must(row, "a row")) }));
    if (last === undefined || stamp === undefined) return false;
    const [epoch, hlc] = last.stamp;
    if (epoch !== stamp.epoch) return stamp.epoch < epoch;
    return stamp.hlc < hlc || (stamp.hlc === hlc && deleted === true && last.cells === undefined);
  }

  /** A new change has the twin's values for the changed rows, and a stamp that was never used before. */
  #checkNew({ database, oracle, twin }: Node, change: Change, write: Write, moved: ReadonlySet<string>): void {
    const { origin, version, hlc } = change;
    equal(origin, database.origin);
    equal(version, Math.max(0, ...(oracle.held.get(origin) ?? [])) + 1, "versions have no gaps and never repeat");
    ok(hlc > oracle.high, `the stamp ${hlc} does not follow ${oracle.high}`);
    const rows = readBody(change);
    const states = twin.states();
    const stamp = write.kind === "rows" ? write.rows[0]?.stamp : undefined;
    for (const row of rows) {
      const last = oracle.winners.get(idOf(row));
      equal(
        row.cells === undefined ? undefined : twin.fill(row),
        states.get(idOf(row)),
        `what it says of ${idOf(row)}`,
      );
      const isRepair = last?.stamp[0] === stamp?.epoch && last?.stamp[1] === stamp?.hlc;
      equal(row.stamp[0], stamp?.epoch ?? last?.stamp[0] ?? 0, "epoch");
      equal(row.stamp[1], stamp === undefined ? hlc : stamp.hlc + (isRepair ? 1n : 0n), "stamp");
    }
    const said = new Set(rows.map(idOf));
    equal(said.size, rows.length, "a change says one thing of a row");
    const unsaid = [...moved].filter((id) => !said.has(id));
    equal(unsaid.join(), "", "rows that changed and are not in the change");
    const needless = [...said].filter((id) => !moved.has(id));
    if (stamp === undefined) equal(needless.join(), "", "rows in the change that did not change");
  }

  /**
   * Versions read back have all rows that are still current, as they were written, and only overwritten versions are
   * empty.
   */
  #checkExtract(from: Node, origin: OriginId, wanted: Ranges, changes: readonly Change[], empty: Ranges): void {
    const answered = Ranges.from(changes.map(({ version }): Range => [version, version]));
    ok(answered.intersect(empty).isEmpty, "a version is said and called empty");
    ok(answered.union(empty).subtract(wanted).isEmpty, "versions that nobody asked for");
    const live = (version: number): OracleRow[] => {
      const written = must(this.#rows.get(versionId({ origin, version })), `version ${version}`);
      return written.filter((row) => from.oracle.winners.get(idOf(row))?.stamp.join() === row.stamp.join());
    };
    for (const change of changes) {
      const text = (row: OracleRow): string =>
        `${idOf(row)}@${row.stamp.join("/")}=${row.cells && from.twin.fill(row)}`;
      const written = must(this.#rows.get(versionId(change)), "a version").map(text);
      const said = readBody(change).map(text);
      equal(said.filter((it) => !written.includes(it)).join(), "", "it says what was never written");
      const lost = live(change.version)
        .map(text)
        .filter((it) => !said.includes(it));
      equal(lost.join(), "", "it leaves out what still counts");
    }
    for (const [low, high] of empty.spans) {
      for (let v = low; v <= high; v++) equal(live(v).map(idOf).join(), "", `version ${v} is called empty and is not`);
    }
  }
}

function checkNode({ index, database, oracle, twin }: Node): void {
  const found = twin.rowsText((sql) => database.read(sql));
  equal(found, twin.rowsText(), `rows of node ${index}`);
  const winners = [...oracle.winners.values()].filter(({ cells }) => cells !== undefined);
  const states = twin.states();
  equal(states.size, winners.length, `how many rows node ${index} has`);
  for (const row of winners)
    equal(states.get(idOf(row)), twin.fill(row), `the row of the greatest stamp: ${idOf(row)}`);
  equal(heldTextOf(database.holdings()), oracle.heldText(), `holdings of node ${index}`);
  equal(database.isComplete, oracle.isComplete, `whether node ${index} is whole`);
  equal(database.comparableDigest(), oracle.isComplete ? database.digest() : undefined);
  equal(database.highWater() >= oracle.high, true, `the clock of node ${index} fell behind what it has seen`);
}

/** Digests are equal exactly if the states are, and complete states with equal holdings have equal digests. */
function checkPair(a: Node, b: Node): void {
  const isEqual = a.oracle.stateText((row) => a.twin.fill(row)) === b.oracle.stateText((row) => b.twin.fill(row));
  equal(
    a.database.digest() === b.database.digest(),
    isEqual,
    `digests of nodes ${a.index} and ${b.index}, states equal: ${isEqual}`,
  );
  if (a.oracle.heldText() !== b.oracle.heldText()) return;
  const digests = [a.database.comparableDigest(), b.database.comparableDigest()];
  if (!digests.includes(undefined)) equal(digests[0], digests[1], "equal holdings with unequal digests");
}

function differences(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): Set<string> {
  const moved = new Set<string>();
  for (const id of [...before.keys(), ...after.keys()]) if (before.get(id) !== after.get(id)) moved.add(id);
  return moved;
}

function heldTextOf(holdings: Holdings): string {
  const texts = [...holdings].map(([origin, holding]) => {
    const versions = heldVersions(holding).spans.flatMap(([low, high]) => {
      return Array.from({ length: high - low + 1 }, (_, i) => low + i);
    });
    return `${origin}:${versions.join()}`;
  });
  return texts.sort().join(" ");
}

function mapText(map: ReadonlyMap<string, number>): string {
  const texts = [...map].filter(([, head]) => head > 0).map(([origin, head]) => `${origin}:${head}`);
  return texts.sort().join(" ");
}

function versionId({ origin, version }: { readonly origin: OriginId; readonly version: number }): string {
  return `${origin}:${version}`;
}

function walBytes(path: string): number {
  return existsSync(`${path}-wal`) ? statSync(`${path}-wal`).size : 0;
}
