/**
 * Adopts the cluster's schema, if this file can take it. SQLite may refuse what the engine's rules accept, sometimes
 * only because of existing rows: a CHECK fails, or a generated column cannot be added. So a schema is tried out before
 * it is applied. A member whose rows violate a schema that arrived keeps its own schema and reports the problem.
 */
import { AppError, messageOf } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { forgetTemporary } from "../sqlite/forget-temporary.js";
import { readMeta } from "../tables/layout.js";
import { isFatal, transactionError } from "../sqlite/sqlite-error.js";
import type { UnknownData } from "../rows/rows.js";
import { migrate } from "./migrate.js";
import { parseSchema, type Schema } from "../tables/schema.js";
import { schemaHistory, schemaToOpen } from "../tables/schema-history.js";

export class Adoption {
  readonly #db: Database;
  readonly #unknownData: UnknownData;
  #problem: AppError | undefined;

  constructor(db: Database, unknownData: UnknownData) {
    this.#db = db;
    this.#unknownData = unknownData;
  }

  /** Why this member has not adopted the cluster's latest schema; undefined if it has. */
  get problem(): AppError | undefined {
    return this.#problem;
  }

  /**
   * Adopts the cluster's schema, or keeps the file's own if that fails. Throws if the file has none, and for fatal
   * errors.
   */
  open(shipped: Schema): Schema {
    const here = schemaHistory(this.#db).length === 0 ? undefined : readMeta(this.#db, "schema");
    return this.#take(() => schemaToOpen(this.#db, shipped), here === undefined ? undefined : parseSchema(here));
  }

  /** Like `open`, after a new version has arrived in an open store. Make the engine anew afterwards. */
  adopt(sql: string, current: Schema): Schema {
    forgetTemporary(this.#db); // A renamed column would break the engine's triggers.
    return this.#take(() => (sql === current.sql ? current : parseSchema(sql)), current);
  }

  /** `read` may throw: another release's schema may be one that this release cannot read. */
  #take(read: () => Schema, otherwise: Schema | undefined): Schema {
    try {
      const wanted = read();
      migrate(this.#db, wanted, this.#unknownData);
      this.#problem = undefined;
      return wanted;
    } catch (thrown) {
      if (otherwise === undefined || isFatal(thrown)) throw thrown;
      this.#problem = refusalOf(thrown);
      return otherwise;
    }
  }
}

/** `store-busy` if a retry may help, otherwise `schema-invalid`. */
export function refusalOf(thrown: unknown): AppError {
  const error = transactionError(thrown);
  if (thrown instanceof AppError || error.code === "store-busy") return error;
  return new AppError("schema-invalid", `this agent's rows violate it: ${messageOf(thrown)}`, {
    cause: thrown,
    hint: "Nothing was changed. Use another name for the column or table, or remove the rule that the rows violate.",
  });
}
