/**
 * Workers that own rows, each with an oracle of what it must show, may write and must be told. The oracle reads owners,
 * epochs and cuts from the bytes of applied changes, without the store's own rules.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { copyFileSync, existsSync, statSync, truncateSync } from "node:fs";
import {
  type Change,
  heldVersions,
  must,
  type OwnershipConflict,
  type Range,
  Ranges,
  type SqlValue,
  type Write,
} from "@patina/base";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { Oracle, type OracleRow, idOf, isGreater, readBody } from "./oracle.ts";
import { openTestDatabase, type Scratch, scrubbed } from "./scratch-database.ts";

const SCHEMA = `
-- @owner worker
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, worker TEXT, n INTEGER NOT NULL DEFAULT 0);`;
const WALL_MS = 1_790_000_000_000;

/** The owner in a row's state; empty if it has none. */
function ownerIn({ cells, owner }: OracleRow): string {
  return String((cells === undefined ? owner : cells.get("worker")) ?? "");
}

/** What a member has applied: its oracle, the highest epoch of each row, and the rows that two owners claimed. */
class Seen {
  readonly oracle: Oracle;
  readonly epochs: Map<string, number>;
  readonly doubtful: Set<string>;

  constructor(oracle = new Oracle(), epochs = new Map<string, number>(), doubtful = new Set<string>()) {
    this.oracle = oracle;
    this.epochs = epochs;
    this.doubtful = doubtful;
  }

  clone(): Seen {
    return new Seen(this.oracle.clone(), new Map(this.epochs), new Set(this.doubtful));
  }

  apply(change: Change): void {
    if (this.oracle.holds(change.origin, change.version)) return;
    for (const row of readBody(change)) this.#meet(row);
    this.oracle.apply(change);
  }

  /** Two live states of one epoch with different owners make the row doubtful, until its next epoch or its deletion. */
  #meet(row: OracleRow): void {
    const id = idOf(row);
    const [epoch] = row.stamp;
    this.epochs.set(id, Math.max(epoch, this.epochs.get(id) ?? 0));
    const here = this.oracle.winners.get(id);
    const isTwo = here?.stamp[0] === epoch && ownerIn(here) !== ownerIn(row);
    if (isTwo && here.cells !== undefined && row.cells !== undefined) this.doubtful.add(id);
    const wins = here === undefined || isGreater(row.stamp, here.stamp);
    if (wins && (here?.stamp[0] !== epoch || row.cells === undefined)) this.doubtful.delete(id);
  }
}

export interface Worker {
  readonly name: string;
  readonly index: number;
  path: string;
  database: ReplicatedDatabase;
  seen: Seen;
  syncedBytes: number;
  /** The states that a power loss may leave. */
  survivors: Seen[];
  /** Its own writes that were reported to it as fenced: row and version. */
  readonly told: Set<string>;
}

/** What a write asks for: a new state of the row, or its deletion. */
export interface Wish {
  readonly id: string;
  readonly owner?: string;
  readonly n?: bigint;
  readonly isEnd?: boolean;
  readonly isClaim?: boolean;
}

export class OwnersWorld {
  readonly workers: Worker[];
  readonly log: Change[] = [];
  refused = 0;
  #wallMs = WALL_MS;
  readonly #scratch: Scratch;

  constructor(names: readonly string[], scratch: Scratch) {
    this.#scratch = scratch;
    this.workers = names.map((name, index) => {
      const path = scratch.newPath();
      const database = open(path, index, name);
      const synced = { syncedBytes: walBytes(path), survivors: [new Seen()] };
      return { name, index, path, database, seen: new Seen(), ...synced, told: new Set<string>() };
    });
  }

  close(): void {
    for (const { database } of this.workers) database.close();
  }

  /** A local write. It must be refused exactly if another worker owns the row, and have the oracle's epoch and cut. */
  write(worker: Worker, wish: Wish, write: Write, skewMs: number): void {
    const { database, seen, name } = worker;
    const last = seen.oracle.winners.get(idOf({ table: "machines", key: [wish.id] }));
    const isThere = last?.cells !== undefined;
    const owner = last === undefined ? "" : ownerIn(last);
    const next = wish.isEnd === true ? owner : (wish.owner ?? owner);
    const n = wish.n ?? (last?.cells?.get("n") as bigint | undefined) ?? 0n;
    const isForced = wish.isClaim === true && last !== undefined && seen.doubtful.has(idOf(last));
    const isSame = isThere && wish.isEnd !== true && next === owner && n === (last.cells?.get("n") ?? 0n);
    const isOthers = isThere && owner !== "" && owner !== name && wish.isClaim !== true;
    const isForOthers = next !== "" && next !== name && !(isThere && owner === name) && wish.isEnd !== true;
    this.#wallMs += 3;
    const outcome = must(database.commit([write], this.#wallMs + skewMs)[0], "an outcome");
    const isMissing = !isThere && write.kind === "handoffs";
    const hasNothing = !isThere && (wish.isEnd === true || write.kind === "statements");
    if (isMissing || (!hasNothing && !(isSame && !isForced) && (isOthers || isForOthers))) {
      this.refused++;
      return equal(outcome.ok ? "ok" : outcome.error.code, isMissing ? "row-absent" : "not-owner");
    }
    if (!outcome.ok) throw outcome.error;
    if (outcome.change === undefined) return ok(hasNothing || (isSame && !isForced), "it did nothing");
    const [row] = readBody(outcome.change);
    const begins = last !== undefined && (next !== owner || isForced);
    equal(row && ownerIn(row), next, "owner");
    equal(row?.stamp[0], begins ? last.stamp[0] + 1 : (last?.stamp[0] ?? 0), "epoch");
    deepEqual(row?.cut, begins ? last.stamp.slice(1) : last?.cut, "cut");
    seen.apply(outcome.change);
    this.log.push(outcome.change);
    this.#markSynced(worker);
  }

  deliver(worker: Worker, changes: readonly Change[]): void {
    const { conflicts } = worker.database.apply(changes);
    for (const change of changes) worker.seen.apply(change);
    this.#noteTold(worker, conflicts);
  }

  /** Sends the versions that the worker lacks, as read back from the rows of `from`. */
  repair(worker: Worker, from: Worker): void {
    for (const [origin, versions] of from.seen.oracle.held) {
      const missing = [...versions].filter((version) => !worker.seen.oracle.holds(origin, version));
      if (origin === worker.database.origin || missing.length === 0) continue;
      const wanted = Ranges.from(missing.map((version): Range => [version, version]));
      const { changes, empty } = from.database.extract(origin, wanted, 1 << 20);
      const { conflicts } = worker.database.apply(changes, [{ origin, versions: empty }]);
      for (const change of changes) worker.seen.apply(change);
      for (const version of missing) if (empty.has(version)) worker.seen.oracle.hold(origin, version);
      this.#noteTold(worker, conflicts);
    }
  }

  /** The process ends at once, or a power loss takes some of its unsynced data. */
  crash(worker: Worker, keptShare: number): void {
    const written = walBytes(worker.path);
    const after = this.#scratch.newPath();
    copyFileSync(worker.path, after);
    if (written > 0) {
      copyFileSync(`${worker.path}-wal`, `${after}-wal`);
      const kept = worker.syncedBytes + Math.floor((written - worker.syncedBytes) * keptShare);
      truncateSync(`${after}-wal`, Math.max(0, kept));
    }
    worker.database.close();
    worker.path = after;
    worker.database = open(after, worker.index, worker.name);
    const held = [...worker.database.holdings()].map(([origin, holding]) => `${origin}:${heldText(holding)}`);
    const survivor = worker.survivors.findLast(({ oracle }) => oracle.heldText() === held.sort().join(" "));
    worker.seen = must(survivor, "a state that was once").clone();
    this.#markSynced(worker);
  }

  /** Rows, epochs and doubtful rows must be those of the greatest stamps applied. */
  check({ database, seen, name }: Worker): void {
    const live = [...seen.oracle.winners.values()].filter(({ cells }) => cells !== undefined);
    const expected = live.map((row) => [row.key[0], ownerIn(row), row.cells?.get("n") ?? 0n, BigInt(row.stamp[0])]);
    const sql = "SELECT id, coalesce(worker, ''), n, _patina_epoch FROM _patina_rows_machines ORDER BY id";
    deepEqual(
      database.read(sql),
      expected.sort(([a], [b]) => (String(a) < String(b) ? -1 : 1)),
      `rows of ${name}`,
    );
    for (const [id, epoch] of seen.epochs) {
      const shown = must(seen.oracle.winners.get(id), "a row").stamp[0];
      ok(shown >= epoch, `a state of ${id} shows that is of an epoch before ${epoch}`);
    }
    deepEqual(
      database.owners.conflicts().doubtful.map(idOf).sort(),
      [...seen.doubtful].sort(),
      `doubtful rows of ${name}`,
    );
  }

  /** Everything has arrived everywhere: each row has one owner, and writers of fenced writes were told. */
  settle(): void {
    for (const worker of this.workers) this.deliver(worker, this.log.toReversed());
    for (const worker of this.workers) this.check(worker);
    const [first, ...others] = this.workers;
    for (const { database, path } of this.workers) {
      equal(database.digest(), first?.database.digest(), "digests");
      equal(scrubbed(path), "", "scrub found");
    }
    for (const { database } of others) deepEqual(owners(database), first && owners(database), "owners");
    this.#checkTold();
  }

  /** The rows of the log, by row and epoch. */
  #states(): Map<string, OracleRow[]> {
    const states = new Map<string, OracleRow[]>();
    for (const row of this.log.flatMap(readBody)) {
      const epoch = `${idOf(row)}@${row.stamp[0]}`;
      states.set(epoch, [...(states.get(epoch) ?? []), row]);
    }
    return states;
  }

  #checkTold(): void {
    const states = this.#states();
    for (const [epoch, rows] of states) {
      const last = rows.reduce((a, b) => (isGreater(a.stamp, b.stamp) ? a : b));
      const next = states.get(epoch.replace(/@.*/, `@${last.stamp[0] + 1}`)) ?? [];
      const writer = must(
        this.workers.find(({ database }) => database.origin === last.stamp[2]),
        "a writer",
      );
      const isUnseen = next.every(({ cut }) => isGreater(last.stamp, [last.stamp[0], ...must(cut, "a cut")]));
      if (next.length === 0 || !isUnseen || !["", writer.name].includes(ownerIn(last))) continue;
      ok(
        writer.told.has(`${idOf(last)}:${last.stamp[3]}`),
        `${writer.name} was not told of ${idOf(last)}@${last.stamp.join("/")}`,
      );
    }
    for (const { database, told, name } of this.workers) {
      for (const fenced of database.owners.conflicts().fenced) {
        const id = idOf(fenced);
        ok(told.has(`${id}:${fenced.version}`), "what is recorded was told");
        ok(wasFenced(states, id, fenced, name), `${name} was told in error of ${id}, version ${fenced.version}`);
      }
    }
  }

  #noteTold(worker: Worker, conflicts: readonly OwnershipConflict[]): void {
    worker.survivors.push(worker.seen.clone());
    for (const it of conflicts) if (it.kind === "fenced" && it.isOurs) worker.told.add(`${idOf(it)}:${it.version}`);
  }

  #markSynced(worker: Worker): void {
    worker.syncedBytes = walBytes(worker.path);
    worker.survivors = [worker.seen.clone()];
  }
}

/** Whether the write lost to a state whose owner had not seen it. */
function wasFenced(
  states: ReadonlyMap<string, readonly OracleRow[]>,
  id: string,
  { origin, version, epoch }: { readonly origin: string; readonly version: number; readonly epoch: number },
  name: string,
): boolean {
  const all = [...states].flatMap(([at, rows]) => (at.startsWith(`${id}@`) ? rows : []));
  const lost = must(
    all.find(({ stamp }) => stamp[2] === origin && stamp[3] === version),
    "the write",
  );
  const winners = states.get(`${id}@${epoch}`) ?? [];
  const [of] = lost.stamp;
  const rivals = (states.get(`${id}@${of}`) ?? []).filter(({ stamp }) => stamp[2] !== origin);
  const hasRival = rivals.some((row) => ownerIn(row) !== ownerIn(lost) || isGreater(row.stamp, lost.stamp));
  if (of === epoch) return hasRival;
  if (of < epoch - 1) return ["", name].includes(ownerIn(lost)); // The store does not know the cuts in between either.
  const isUnseen = winners.some(({ cut }) => isGreater(lost.stamp, [of, ...must(cut, "a cut")]));
  return isUnseen || hasRival;
}

function owners(database: ReplicatedDatabase): SqlValue[][] {
  return database.read("SELECT id, worker FROM machines ORDER BY id");
}

function open(path: string, index: number, worker: string): ReplicatedDatabase {
  return openTestDatabase(path, index + 1, SCHEMA, { worker, walAutocheckpointPages: 0 });
}

function heldText(holding: Parameters<typeof heldVersions>[0]): string {
  const spans = heldVersions(holding).spans;
  return spans.flatMap(([low, high]) => Array.from({ length: high - low + 1 }, (_, i) => low + i)).join();
}

function walBytes(path: string): number {
  return existsSync(`${path}-wal`) ? statSync(`${path}-wal`).size : 0;
}
