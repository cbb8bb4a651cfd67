/** Runs one suite on every store that an agent may use: the model, the real store, and the real store on a simulated disk. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DatabasePort } from "@patina/replication";
import { COPY_CASES, ModelDatabase, ROW_CASES, type StoreSubject } from "@patina/replication/testing";
import {
  type Change,
  type EmptyVersions,
  type Heads,
  must,
  type OriginId,
  type Ranges,
  Rng,
  type Write,
} from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { afterEach, describe, test } from "vitest";
import { Disk } from "./disk.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, value TEXT NOT NULL DEFAULT '');";
const dirs: string[] = [];
const opened = new Set<ReplicatedDatabase>();

afterEach(() => {
  for (const database of opened) database.close();
  opened.clear();
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true });
});

function newDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-suite-"));
  dirs.push(dir);
  return dir;
}

function openFile(path: string, n: number): ReplicatedDatabase {
  const node = n.toString(16).padStart(32, "0");
  const database = new ReplicatedDatabase({
    path,
    cluster: { name: "iad", generation: 1 },
    node,
    ...newIds,
    schemaSql: SCHEMA,
    walAutocheckpointPages: 0,
  });
  opened.add(database);
  return database;
}

function shut(database: ReplicatedDatabase): void {
  database.close();
  opened.delete(database);
}

const rowsOf = (database: ReplicatedDatabase): string[] =>
  database.read("SELECT id, value FROM t ORDER BY id").map(([id, value]) => `${String(id)}=${String(value)}`);

/** Creates database ids, each of them once. */
let ids = 0;
const newIds = { newDbId: (): string => (ids++).toString(16).padStart(16, "0") };

const model: StoreSubject = {
  open: (n) => Object.assign(new ModelDatabase(n, newIds), { isStrict: false }),
  reopen: (database) => {
    const { node } = database as ModelDatabase;
    const options = { disk: (database as ModelDatabase).disk(), ...newIds };
    return Object.assign(new ModelDatabase(Number.parseInt(node, 16), options), { isStrict: false });
  },
  rows: (database) => [...(database as ModelDatabase).rows].map(([key, { text }]) => `${key}=${text}`).sort(),
};

/** Stores on files. Remembers the path and node of each store. */
function onFiles(): StoreSubject {
  const homes = new Map<DatabasePort, { path: string; n: number }>();
  const open = (path: string, n: number): ReplicatedDatabase => {
    const database = openFile(path, n);
    homes.set(database, { path, n });
    return database;
  };
  return {
    open: (n) => open(join(newDir(), "state.db"), n),
    reopen: (database) => {
      const { path, n } = must(homes.get(database), "a store of this subject");
      shut(database as ReplicatedDatabase);
      return open(path, n);
    },
    rows: (database) => rowsOf(database as ReplicatedDatabase),
  };
}

/** Stores on simulated disks. A restart is a power loss after everything was synced. */
function onDisks(): StoreSubject {
  const homes = new Map<DatabasePort, { disk: Disk; n: number }>();
  const open = (disk: Disk, n: number): ReplicatedDatabase => {
    const database = openFile(disk.databasePath, n);
    homes.set(database, { disk, n });
    return database;
  };
  return {
    open: (n) => open(new Disk(newDir()), n),
    reopen: (database) => {
      const { disk, n } = must(homes.get(database), "a store of this subject");
      disk.markSynced();
      disk.losePower(new Rng(1));
      shut(database as ReplicatedDatabase);
      return open(disk, n);
    },
    rows: (database) => rowsOf(database as ReplicatedDatabase),
  };
}

/** A store that is closed and reopened before every call. */
class ReopeningStore implements DatabasePort {
  readonly #files = onFiles();
  #database: DatabasePort;

  constructor(n: number) {
    this.#database = this.#files.open(n);
  }

  get fresh(): ReplicatedDatabase {
    this.#database = this.#files.reopen(this.#database);
    return this.#database as ReplicatedDatabase;
  }

  get origin(): OriginId {
    return this.fresh.origin;
  }

  get cluster(): DatabasePort["cluster"] {
    return this.fresh.cluster;
  }

  renew(): void {
    this.fresh.renew();
  }

  get lineage(): DatabasePort["lineage"] {
    return this.fresh.lineage;
  }

  get chains(): DatabasePort["chains"] {
    return this.fresh.chains;
  }

  commit(writes: readonly Write[], wallMs: number): ReturnType<DatabasePort["commit"]> {
    return this.fresh.commit(writes, wallMs);
  }

  apply(changes: readonly Change[], empties: readonly EmptyVersions[], owed: Heads): ReturnType<DatabasePort["apply"]> {
    return this.fresh.apply(changes, empties, owed);
  }

  dependencies(): Heads {
    return this.fresh.dependencies();
  }

  get held(): DatabasePort["held"] {
    return this.fresh.held;
  }

  holdings(): ReturnType<DatabasePort["holdings"]> {
    return this.fresh.holdings();
  }

  highWater(): bigint {
    return this.fresh.highWater();
  }

  extract(origin: OriginId, wanted: Ranges, bytesMax: number): ReturnType<DatabasePort["extract"]> {
    return this.fresh.extract(origin, wanted, bytesMax);
  }

  snapshot(after: Uint8Array | undefined, bytesMax: number): ReturnType<DatabasePort["snapshot"]> {
    return this.fresh.snapshot(after, bytesMax);
  }

  join(changes: readonly Change[], owed: Heads): ReturnType<DatabasePort["join"]> {
    return this.fresh.join(changes, owed);
  }

  quarantinedIn(origin: OriginId): Ranges {
    return this.fresh.quarantinedIn(origin);
  }

  comparableDigest(): string | undefined {
    return this.fresh.comparableDigest();
  }

  get isComplete(): boolean {
    return this.fresh.isComplete;
  }

  digest(): string {
    return this.fresh.digest();
  }

  /** Marks last for one process. */
  get merges(): DatabasePort["merges"] {
    return this.#database.merges;
  }

  get members(): DatabasePort["members"] {
    return this.fresh.members;
  }

  get isDurable(): boolean {
    return this.fresh.isDurable;
  }

  makeDurable(): void {
    this.fresh.makeDurable();
  }

  get deletions(): DatabasePort["deletions"] {
    return this.fresh.deletions;
  }

  maintain(keysMax: number): boolean {
    // Only one process knows which versions are stable, so the store stays open.
    return (this.#database as ReplicatedDatabase).maintain(keysMax);
  }
}

const reopening: StoreSubject = {
  open: (n) => new ReopeningStore(n),
  reopen: (database) => database,
  rows: (database) => rowsOf((database as ReopeningStore).fresh),
};

const SUBJECTS: readonly (readonly [string, () => StoreSubject])[] = [
  ["the model", () => model],
  ["SQLite on a file", onFiles],
  ["SQLite, opened again before every call", () => reopening],
  ["SQLite on a simulated disk that loses power", onDisks],
];

for (const [name, subject] of SUBJECTS) {
  describe(`every store passes the common suite: ${name}`, () => {
    for (const { sentence, run } of [...ROW_CASES, ...COPY_CASES]) test(sentence, () => run(subject()));
  });
}
