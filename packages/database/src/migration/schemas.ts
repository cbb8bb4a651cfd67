/**
 * The database's side of the `patina schema` commands: reading the schema, planning a change, and erasing removed data.
 *
 * Each version of the schema is a replicated row. To add a column, for example, the caller gets such a row from `plan`
 * and commits it. Every member that receives the row then "adopts" the version, by migrating its own SQLite tables.
 */
import type { AppError, NodeId, RowWrite, Write } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { SchemaMigrator, RefusedFiles } from "./adoption.ts";
import { withDropAndAddRecords } from "./drop-records.ts";
import type { Eraser } from "./eraser.ts";
import { hiddenNames } from "../tables/hidden.ts";
import type { Schema } from "../tables/schema.ts";
import { schemaHistory, type SchemaVersion, schemaWrite } from "../tables/schema-history.ts";
import { planChange, type PlannedSchema } from "./trial.ts";
import { nextVersionWithDrops } from "../tables/next-schema-version.ts";

export interface SchemasParts {
  readonly db: Database;
  /** This node, recorded as the author of the versions that it applies. */
  readonly author: NodeId;
  readonly adoption: SchemaMigrator;
  /** The engine is read through the context, because a schema change replaces it. */
  readonly context: { readonly engine: { readonly schema: Schema; readonly eraser: Pick<Eraser, "isDue"> } };
}

export class Schemas {
  readonly #parts: SchemasParts;

  constructor(parts: SchemasParts) {
    this.#parts = parts;
  }

  get #schema(): Schema {
    return this.#parts.context.engine.schema;
  }

  /** Why this member has not adopted the latest version and keeps the one before; undefined if it has. */
  get migrationError(): AppError | undefined {
    return this.#parts.adoption.problem;
  }

  /** Set if the agent's schema files add to the schema, but were refused at startup because of existing rows. */
  get refusedFiles(): RefusedFiles | undefined {
    return this.#parts.adoption.refusedFiles;
  }

  /** Returns the user tables that have rows or column values which the current schema cannot hold. */
  tablesWithUnknownData(): string[] {
    return this.#parts.adoption.tablesWithUnknownData();
  }

  /** Whether dropped data is still being erased here. */
  get isErasing(): boolean {
    return this.#parts.context.engine.eraser.isDue;
  }

  /** The schema of this member as SQL, and the cluster's versions, the latest first. */
  current(): { readonly sql: string; readonly hash: string; readonly history: readonly SchemaVersion[] } {
    const { sql, hash } = this.#schema;
    return { sql, hash, history: schemaHistory(this.#parts.db) };
  }

  /** The text of `current`, without reading the history. */
  get sql(): string {
    return this.#schema.sql;
  }

  /**
   * Plans a schema change, and tries it on copies of the tables. That blocks this thread, so a running agent plans in a
   * child process instead. `ignored` are the names that the new schema is allowed to remove.
   */
  plan(sql: string, ignored: readonly string[] = []): PlannedSchema {
    return planChange(this.#parts.db, { sql, ignored, author: this.#parts.author });
  }

  /**
   * Removing a table or column from the schema only hides it. This returns the write that erases its data on every
   * member. Throws `bad-request` for names that are not hidden.
   */
  buildDropWrite(names: readonly string[]): RowWrite {
    const { db, author } = this.#parts;
    const version = nextVersionWithDrops(schemaHistory(db), names, hiddenNames(db), author);
    return schemaWrite(version);
  }

  /**
   * Extends each write of a schema version with a separate row (a record) for each dropped name and added column. If
   * two members write version 5 at once, only one version survives. The records of both survive, so that all members
   * still erase the same data.
   */
  withDropAndAddRecords(writes: readonly Write[]): readonly Write[] {
    return writes.map((write) => withDropAndAddRecords(this.#parts.db, this.#schema, write));
  }
}
