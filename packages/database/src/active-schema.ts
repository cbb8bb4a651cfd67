/**
 * Puts a schema into force in an open store. Everything that was prepared for the previous one is made again, and quarantined
 * changes are retried, since the new schema may take them.
 */
import { AppError, type ApplyOutcome, type ChangedRow } from "@patina/base";
import type { PreparedStatement } from "@patina/sqlite";
import { Engine, type StoreContext } from "./engine.js";
import type { QuarantineCursor } from "./log/quarantine.js";
import type { Adoption } from "./migration/adoption.js";
import { readDrops, schemaHistory } from "./tables/schema-history.js";
import { quoteName } from "./sql/tokens.js";

/** Quarantined changes per retry transaction. Each may be as large as a transaction may be. */
const RETRY_CHANGES = 4;

export class ActiveSchema {
  readonly #context: StoreContext;
  readonly #adoption: Adoption;
  readonly #statements = new Map<string, PreparedStatement>();
  readonly #columns = new Map<string, readonly string[]>();

  constructor(context: StoreContext, adoption: Adoption) {
    this.#context = context;
    this.#adoption = adoption;
  }

  /** Adopts the latest schema and returns rows that it made visible. A write is kept even if its schema fails here. */
  adoptLatest(): readonly ChangedRow[] {
    const { plain, guard, engine } = this.#context;
    const [latest] = schemaHistory(plain);
    if (latest === undefined) return [];
    try {
      this.rebuild(guard.read(() => this.#adoption.adopt(latest.sql, engine.schema)));
      return this.#adoption.problem === undefined ? this.retryAll() : [];
    } catch (thrown) {
      if (!(thrown instanceof AppError && guard.isOfDisk(thrown))) throw thrown;
      guard.giveUp(thrown); // The caller's transaction is committed. The next opening adopts its schema.
      return [];
    }
  }

  /** Tries again if the file was busy the last time. */
  adoptIfPostponed(): void {
    if (this.#adoption.problem?.code === "store-busy") this.adoptLatest();
  }

  rebuild(schema = this.#context.engine.schema): void {
    this.#statements.clear();
    this.#columns.clear();
    this.#context.engine = new Engine(schema, readDrops(this.#context.plain), this.#context);
  }

  /** Every change of a followed app asks for these names. */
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

  /** Retries the whole quarantine, and returns the rows that changed. */
  retryAll(): ChangedRow[] {
    const { quarantine, owners } = this.#context;
    const rows: ChangedRow[] = [];
    let at: QuarantineCursor | undefined;
    if (quarantine.count === 0) return rows;
    do {
      const { outcome, next } = this.retrySome(at);
      rows.push(...outcome.rows);
      owners.unreported.push(...outcome.conflicts);
      at = next;
    } while (at !== undefined);
    return rows;
  }

  /** One transaction. `next` is undefined at the end. */
  retrySome(after: QuarantineCursor | undefined): { outcome: ApplyOutcome; next: QuarantineCursor | undefined } {
    const { quarantine, guard, engine } = this.#context;
    const changes = quarantine.next(after, RETRY_CHANGES);
    return { outcome: guard.write(() => engine.applier.retryQuarantined(changes)), next: changes.at(-1) };
  }
}
