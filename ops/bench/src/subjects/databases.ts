/**
 * The compared databases: stores as agents open them, and plain SQLite with the same schema and settings.
 *
 * Writes leave work behind in the write-ahead log. It is written back at the end of each turn, so that the next turn does not
 * pay for it.
 */
import { AppError, must, type Write, type WriteOutcome } from "@patina/base";
import { Maintenance, SWEEP_ENTRIES, sweepPauseMs } from "@patina/daemon";
import { newDbId, newNodeId, systemNow } from "@patina/system";
import { ReplicatedDatabase } from "@patina/database";
import { Database, type PreparedStatement } from "@patina/sqlite";
import { type Machine, type Machines, MACHINES_SCHEMA, UPSERT } from "./machines.ts";

/** A store uses one connection of each kind. It is compared with plain SQLite of the same kind. */
export type Durability = "FULL" | "NORMAL";

export const CLUSTER = { name: "bench", generation: 1 } as const;
const LOAD_ROWS_PER_COMMIT = 100;

export function openStore(path: string, walAutocheckpointPages = 1000): ReplicatedDatabase {
  const node = newNodeId();
  return new ReplicatedDatabase({
    path,
    cluster: CLUSTER,
    node,
    newDbId,
    schemaSql: MACHINES_SCHEMA,
    walAutocheckpointPages,
  });
}

/** Commits one write and returns its outcome. Throws if the store refuses it. */
export function commitOne(
  database: ReplicatedDatabase,
  write: Write,
  wallMs = systemNow().wallMs,
): Extract<WriteOutcome, { ok: true }> {
  const outcome = must(unlessBusy(() => database.commit([write], wallMs))[0], "an outcome");
  if (!outcome.ok) throw outcome.error;
  return outcome;
}

/** A store is busy while a slow disk delays the restart of its log. The retries count as time of the write. */
export const BUSY_ATTEMPTS = 40;

export function unlessBusy<T>(work: () => T): T {
  for (let attempt = 1; ; attempt++) {
    try {
      return work();
    } catch (thrown) {
      if (!isBusy(thrown) || attempt === BUSY_ATTEMPTS) throw thrown;
    }
  }
}

export function isBusy(thrown: unknown): boolean {
  if (thrown instanceof Database.SqliteError) return thrown.code === "SQLITE_BUSY";
  return thrown instanceof AppError && thrown.code === "store-busy";
}

export function rowsWrite(machines: readonly Machine[]): Write {
  return { kind: "rows", rows: machines.map(({ write }) => write) };
}

export function statementsWrite(machines: readonly Machine[]): Write {
  return { kind: "statements", statements: machines.map(({ statement }) => statement) };
}

export function loadStore(database: ReplicatedDatabase, machines: Machines): void {
  for (const batch of machines.batches(LOAD_ROWS_PER_COMMIT)) commitOne(database, rowsWrite(batch));
}

/** A store as an agent runs it: a thread restarts its write-ahead log, and maintenance runs between the writes. */
export class AgentStore {
  readonly database: ReplicatedDatabase;
  readonly #maintenance: Maintenance;
  #maintainAtMs = 0;

  constructor(path: string) {
    this.database = openStore(path, 0);
    this.#maintenance = new Maintenance(path);
  }

  /** Runs a slice of maintenance if it is due. Must be called after every write. */
  maintain(): void {
    const startMs = performance.now();
    if (startMs < this.#maintainAtMs) return;
    unlessBusy(() => this.database.maintain(SWEEP_ENTRIES));
    const endMs = performance.now();
    this.#maintainAtMs = endMs + sweepPauseMs(endMs - startMs);
  }

  async close(): Promise<void> {
    await this.#maintenance.close();
    this.database.close();
  }
}

/**
 * Plain SQLite, as better-sqlite3 opens it. Its commits also restart the write-ahead log, unless `cutBy` leaves that to a
 * thread like an agent's.
 */
export class BareDatabase {
  readonly #db: Database;
  readonly #upsert: PreparedStatement;
  readonly #maintenance: Maintenance | undefined;

  constructor(path: string, synchronous: Durability, cutBy: "commits" | "thread" = "commits") {
    this.#db = new Database(path);
    this.#db.pragma("journal_mode = WAL");
    this.#db.pragma(`synchronous = ${synchronous}`);
    this.#db.pragma("temp_store = MEMORY");
    if (cutBy === "thread") this.#db.pragma("wal_autocheckpoint = 0");
    this.#db.exec(
      MACHINES_SCHEMA.replaceAll("CREATE TABLE", "CREATE TABLE IF NOT EXISTS").replaceAll(
        "CREATE INDEX",
        "CREATE INDEX IF NOT EXISTS",
      ),
    );
    this.#upsert = this.#db.prepare(UPSERT);
    this.#maintenance = cutBy === "thread" ? new Maintenance(path) : undefined;
  }

  load(machines: Machines): void {
    for (const batch of machines.batches(LOAD_ROWS_PER_COMMIT)) this.upsert(batch);
  }

  /** Writes all rows in one transaction. */
  upsert(machines: readonly Pick<Machine, "params">[]): void {
    unlessBusy(() => this.#db.exec("BEGIN IMMEDIATE"));
    for (const { params } of machines) this.#upsert.run(...params);
    this.#db.exec("COMMIT");
  }

  async close(): Promise<void> {
    await this.#maintenance?.close();
    this.#db.close();
  }
}

/** A second connection to a database file, to write back its write-ahead log from outside. */
export class WalCheckpoints {
  readonly #db: Database;

  constructor(path: string) {
    this.#db = new Database(path, { fileMustExist: true });
  }

  /**
   * Lets the next writer reuse the log from its start, without changing its size. An agent's log is reused in the same way, and
   * other connections keep their cached pages.
   */
  writeBack(): void {
    this.#db.pragma("wal_checkpoint(PASSIVE)");
  }

  close(): void {
    this.#db.close();
  }
}
