/** Random writes of equal keys on three databases, each of which can run the present library or that of release 0.7.0. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Change, must, Rng, type SqlValue, type Write } from "@patina/base";
import * as present from "@patina/database";
import { Database } from "@patina/sqlite";
import { buildRelease, CHECKOUT } from "@patina/testkit";

/** The last release that equal keys could damage. */
export const DAMAGEABLE_RELEASE = "e1dc80935";

export type Library = Pick<typeof present, "ReplicatedDatabase" | "TrialRunner" | "takeDelta" | "takeImage">;
export const PRESENT: Library = present;

/** A release is built as bundled programs, so its library has to be compiled here. */
export async function releasedLibrary(): Promise<Library> {
  const dir = join(buildRelease(DAMAGEABLE_RELEASE), "packages/database");
  execFileSync(process.execPath, [join(CHECKOUT, "node_modules/typescript/bin/tsc"), "-b", dir, "--noCheck"]);
  return (await import(join(dir, "dist/index.js"))) as Library;
}

/** The lagging replica has none of the tables, or lacks one column, until the history ends. */
const BYSTANDER = "CREATE TABLE bystander (k TEXT NOT NULL PRIMARY KEY, v TEXT);";
const SCHEMA = `${BYSTANDER}
  CREATE TABLE plain (k BLOB NOT NULL PRIMARY KEY, v TEXT, extra TEXT);
  CREATE TABLE pair (k BLOB NOT NULL, j BLOB NOT NULL, v TEXT, PRIMARY KEY (k, j)) WITHOUT ROWID;
  CREATE TABLE least (k UUID NOT NULL PRIMARY KEY, v TEXT);
  CREATE TABLE collated (k TEXT COLLATE NOCASE NOT NULL, v TEXT, PRIMARY KEY (k COLLATE BINARY));
  -- @owner worker
  CREATE TABLE owned (k BLOB NOT NULL PRIMARY KEY, v TEXT, worker TEXT);`;
const LAGGING_SCHEMAS = [SCHEMA, BYSTANDER, SCHEMA.replace(", extra TEXT", "")];

const LEAST = [-(2n ** 63n), -(2 ** 63)];
const NUMBERS = [0n, 0, -0, 1n, 1, ...LEAST];
/** The values of each table's key columns. */
const KEYS = {
  plain: { k: [...NUMBERS, 1.5, "1"] },
  pair: { k: [1n, 1], j: [0n, 0, -0, "x"] },
  least: { k: [...LEAST, 1n] },
  collated: { k: ["ab", "AB", "Ab", "c"] },
  owned: { k: NUMBERS },
} satisfies Record<string, Record<string, SqlValue[]>>;
export type TableName = keyof typeof KEYS;
export const TABLES = Object.keys(KEYS) as TableName[];

/** A history's writes can fail in these ways, which change nothing. */
const REFUSALS = /not-owner|row-absent|sql-error|constraint/;
const CLUSTER = { name: "iad", generation: 1 };

export class Replica {
  readonly path: string;
  readonly worker: string;
  library: Library;
  database: present.ReplicatedDatabase;
  readonly #node: string;
  #copies = 0;

  constructor(dir: string, number: number, library: Library, schemaSql: string) {
    this.path = join(dir, `${number}.db`);
    this.worker = `iad-${number}`;
    this.#node = String(number).repeat(32);
    this.library = library;
    this.database = this.#open(schemaSql);
  }

  #open(schemaSql: string): present.ReplicatedDatabase {
    const { path, worker } = this;
    const identity = { node: this.#node, worker, newDbId: () => "d".repeat(16) };
    return new this.library.ReplicatedDatabase({ path, cluster: CLUSTER, schemaSql, ...identity });
  }

  /** Also gives a lagging replica the whole schema. */
  restart(library = this.library): void {
    this.database.close();
    this.library = library;
    this.database = this.#open(SCHEMA);
  }

  rows(table: TableName): SqlValue[][] {
    return this.database.read(`SELECT * FROM ${table} ORDER BY ${present.keyOrder(Object.keys(KEYS[table]))}`);
  }

  /** Two copies of SQLite in one process do not see each other's locks, so they must never share a file. */
  copy(): string {
    const path = `${this.path}-copy-${this.#copies++}`;
    for (const ending of ["", "-wal"]) copyFileSync(this.path + ending, path + ending);
    return path;
  }

  get isIntact(): boolean {
    const db = new Database(this.copy());
    try {
      return present.scrub(db).length === 0;
    } finally {
      db.close();
    }
  }
}

export class KeyHistory {
  readonly replicas: readonly [Replica, Replica, Replica];
  readonly rng: Rng;
  readonly #dir = mkdtempSync(join(tmpdir(), "patina-keys-"));
  readonly #changes: Change[] = [];
  #writes = 0;
  #files = 0;

  constructor(seed: number, [first, second, third]: readonly [Library, Library, Library]) {
    this.rng = new Rng(seed);
    this.replicas = [
      new Replica(this.#dir, 1, first, SCHEMA),
      new Replica(this.#dir, 2, second, SCHEMA),
      new Replica(this.#dir, 3, third, must(LAGGING_SCHEMAS[seed % LAGGING_SCHEMAS.length], "a schema")),
    ];
  }

  close(): void {
    for (const { database } of this.replicas) database.close();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  pick<T>(items: readonly T[]): T {
    return items[this.rng.below(items.length)] as T;
  }

  /** Commits one random transaction. Returns its change, if any, and a text for each key that is equal for equal keys. */
  write(replica: Replica, tables: readonly TableName[] = TABLES): { change?: Change; keys: string[] } {
    const table = this.pick(tables);
    if (replica.database.apps.keyColumns(table).length === 0) return { keys: [] };
    const write = this.#randomWrite(replica, table);
    const outcome = write && replica.database.commit([write], 1000 + this.#writes)[0];
    if (outcome?.ok === false) assert.match(outcome.error.code, REFUSALS, outcome.error);
    if (outcome?.ok !== true || outcome.change === undefined) return { keys: [] };
    this.#changes.push(outcome.change);
    const keys = outcome.rows.map(({ key }) => `${table} ${present.keyIdentity(present.encodeKey(key)).join()}`);
    return { change: outcome.change, keys };
  }

  #randomWrite(replica: Replica, table: TableName): Write | undefined {
    const { rng } = this;
    const key = (): Record<string, SqlValue> =>
      Object.fromEntries(Object.entries<SqlValue[]>(KEYS[table]).map(([name, values]) => [name, this.pick(values)]));
    const row = (): Record<string, SqlValue> => ({
      ...key(),
      v: `v${this.#writes++}`,
      ...(table === "owned" && { worker: replica.worker }),
      ...(table === "plain" && replica !== this.replicas[2] && rng.chance(0.5) && { extra: `e${this.#writes}` }),
    });
    const several = <T>(one: () => T): T[] => Array.from({ length: 1 + rng.below(3) }, one);
    if (table === "owned" && rng.chance(0.3))
      return { kind: "handoffs", handoffs: [{ table, key: key(), to: undefined }] };
    if (rng.chance(0.3)) {
      const deletion = { table, deleted: true } as const;
      return {
        kind: "rows",
        rows: several(() => (rng.chance(0.3) ? { ...deletion, values: key() } : { table, values: row() })),
      };
    }
    const statements = several(() => this.#randomStatement(table, row(), key()));
    if (rng.chance(0.85)) return { kind: "statements", statements };
    try {
      return {
        kind: "statements",
        statements: new replica.library.TrialRunner(replica.copy()).run(statements).statements,
      };
    } catch (thrown) {
      assert.match((thrown as { code: string }).code, REFUSALS);
      return undefined;
    }
  }

  #randomStatement(table: TableName, row: Record<string, SqlValue>, key: Record<string, SqlValue>) {
    const [values, keyValues] = [Object.values(row), Object.values(key)];
    const into = `INTO ${table} (${Object.keys(row).join()}) VALUES (${values.map(() => "?").join()})`;
    const set = Object.keys(row).map((name) => `${name} = ?`);
    const where = `WHERE ${present.keyEquals(Object.keys(key))}`;
    return this.pick([
      { sql: `REPLACE ${into}`, params: values },
      { sql: `INSERT OR IGNORE ${into}`, params: values },
      { sql: `INSERT ${into} ON CONFLICT DO UPDATE SET k = excluded.k, v = excluded.v`, params: values },
      { sql: `UPDATE OR REPLACE ${table} SET ${set.join()} ${where}`, params: [...values, ...keyValues] },
      { sql: `DELETE FROM ${table} ${where}`, params: keyValues },
    ]);
  }

  /** Delivers this share of all changes so far, in random order. */
  deliver({ database }: Replica, share: number): void {
    const { quarantined } = database.apply(this.rng.shuffle(this.#changes).filter(() => this.rng.chance(share)));
    assert.equal(quarantined[0]?.reason, undefined);
  }

  /** Lets `writers` write concurrently, while all replicas receive some of the changes. */
  run(steps: number, writers: readonly Replica[] = this.replicas): void {
    for (let step = 0; step < steps; step++) {
      this.write(this.pick(writers));
      if (this.rng.chance(0.3)) this.deliver(this.pick(this.replicas), 0.5);
    }
  }

  deliverAll(): void {
    for (const replica of this.replicas) this.deliver(replica, 1);
  }

  /** Does what agents do when they find the same versions but different digests. */
  mergeAll(): void {
    for (const { database: target } of this.replicas)
      for (const { database: source } of this.replicas)
        target.join(source.snapshot(undefined, Infinity).changes, new Map());
  }

  expectEqualAndIntact(): void {
    const [first] = this.replicas;
    for (const replica of this.replicas) {
      for (const table of TABLES) assert.deepEqual(replica.rows(table), first.rows(table));
      assert.deepEqual([replica.database.digest(), replica.isIntact], [first.database.digest(), true]);
    }
  }

  /** Takes a full checkpoint. The returned function adds a delta, restores both, and returns the restored digest. */
  async checkpoint(replica: Replica): Promise<() => string> {
    const [image, path] = [join(this.#dir, `image-${this.#files++}`), join(this.#dir, `delta-${this.#files++}`)];
    const { digest } = await replica.library.takeImage(replica.path, image);
    const since = new Map(replica.database.holdings());
    return () => {
      const delta = replica.library.takeDelta(replica.path, since, path);
      if (delta.kind !== "delta") throw new Error(`no delta was taken: ${delta.kind}`);
      const { facts } = delta;
      const earlierTables = replica.library === PRESENT ? undefined : facts.tables;
      const deltas = [{ path, digest: facts.digest, schemaSql: facts.schema.sql, earlierTables }];
      present.adoptImage(image, { cluster: CLUSTER.name, generation: CLUSTER.generation, digest, deltas });
      return present.describeImage(image).digest;
    };
  }
}
