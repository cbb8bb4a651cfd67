/**
 * Switches an open database to a new schema. `ReplicatedDatabase` calls this whenever a schema version is written
 * locally or arrives from a peer. The prepared statements and triggers of the previous schema (the `Engine`) are
 * rebuilt. Changes in quarantine, which could not be applied earlier, are then retried, because the new schema may
 * accept them.
 */
import { AppError, type ApplyOutcome, type ChangedRow } from "@patina/base";
import type { PreparedStatement } from "@patina/sqlite";
import { Engine, type DatabaseContext } from "./engine.ts";
import type { QuarantineCursor } from "./log/quarantine.ts";
import type { SchemaMigrator } from "./migration/adoption.ts";
import { readDrops, schemaHistory } from "./tables/schema-history.ts";
import { quoteName } from "./sql/tokens.ts";

/** How many quarantined changes one transaction retries. The number is small because each change can be large. */
const RETRY_CHANGES = 4;

export class ActiveSchema {
  readonly #context: DatabaseContext;
  readonly #adoption: SchemaMigrator;
  readonly #statements = new Map<string, PreparedStatement>();
  readonly #columns = new Map<string, readonly string[]>();

  constructor(context: DatabaseContext, adoption: SchemaMigrator) {
    this.#context = context;
    this.#adoption = adoption;
  }

  /**
   * Adopts the latest schema version, and returns the rows that quarantined changes could write as a result. The write
   * that brought the version stays committed even if this replica cannot adopt it.
   */
  adoptLatest(): readonly ChangedRow[] {
    const { plain, guard, engine } = this.#context;
    const [latest] = schemaHistory(plain);
    if (latest === undefined) return [];
    try {
      // `adopt` does not throw if existing rows violate the schema. It sets `problem`, and returns the current schema.
      this.rebuild(guard.read(() => this.#adoption.adopt(latest.sql, engine.schema)));
      return this.#adoption.problem === undefined ? this.retryAllQuarantined() : [];
    } catch (thrown) {
      if (!(thrown instanceof AppError && guard.isCausedByDiskFailure(thrown))) throw thrown;
      // The disk has failed, but the caller's transaction is already committed. Refuse further writes until the
      // database is reopened, which also adopts the schema.
      guard.refuseWritesUntilReopen(thrown);
      return [];
    }
  }

  /** Tries to adopt the latest schema again if the previous attempt failed because the database was busy. */
  adoptIfPostponed(): void {
    if (this.#adoption.problem?.code === "store-busy") this.adoptLatest();
  }

  /** Replaces the engine, and discards the statements and column names that were cached for the previous schema. */
  rebuild(schema = this.#context.engine.schema): void {
    this.#statements.clear();
    this.#columns.clear();
    this.#context.engine = new Engine(schema, readDrops(this.#context.plain), this.#context);
  }

  /** Returns a table's column names. They are cached because each change to an app with subscribers needs them. */
  columns(table: string): readonly string[] {
    const names =
      this.#columns.get(table) ??
      this.#context.plain
        .prepare(`SELECT * FROM ${quoteName(table)}`)
        .columns()
        .map(({ name }) => name);
    this.#columns.set(table, names);
    return names;
  }

  /** A query that returns rows as arrays. It is prepared once for each schema. */
  statement(sql: string): PreparedStatement {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#context.plain.prepare(sql).raw().safeIntegers(true);
      this.#statements.set(sql, statement);
    }
    return statement;
  }

  /** Returns the rows that changed. */
  retryAllQuarantined(): ChangedRow[] {
    const { quarantine, owners } = this.#context;
    const rows: ChangedRow[] = [];
    let cursor: QuarantineCursor | undefined;
    if (quarantine.count === 0) return rows;
    do {
      const { outcome, next } = this.retrySomeQuarantined(cursor);
      rows.push(...outcome.rows);
      // A retried change may reveal that two hosts claim one row. This method returns only rows, so such conflicts are
      // queued, and are reported with the next changes from a peer.
      owners.unreported.push(...outcome.conflicts);
      cursor = next;
    } while (cursor !== undefined);
    return rows;
  }

  /** Retries the next few changes in one transaction. `next` is undefined once no changes are left. */
  retrySomeQuarantined(after: QuarantineCursor | undefined): {
    outcome: ApplyOutcome;
    next: QuarantineCursor | undefined;
  } {
    const { quarantine, guard, engine } = this.#context;
    const changes = quarantine.next(after, RETRY_CHANGES);
    return { outcome: guard.write(() => engine.applier.retryQuarantined(changes)), next: changes.at(-1) };
  }
}
