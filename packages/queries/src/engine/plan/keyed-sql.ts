/**
 * Rewrites the SELECT of a live query (a SQL subscription) into statements that read only a part of it. The planner
 * combines `selectRows` or `selectMatches` with the conditions for one table row or one group. A _match_ is one
 * combination of rows that the FROM clause yields, written as their primary keys.
 *
 *   SELECT app, count(*) FROM machines m GROUP BY app                       the user's query
 *   SELECT "m"."id", (app) FROM machines m WHERE "m"."id" = @k0 …           the match of one machine, with its group
 *   SELECT app, count(*), (app) FROM … WHERE (app) IS @k0 … GROUP BY app    the result row of one group
 */
import { keyEquals, quoteName } from "@patina/database/threads";
import { TICK } from "../sql-functions.ts";
import type { SelectParts, Source, Tokens } from "./select-parts.ts";

export class KeyedSql {
  readonly #query: SelectParts;
  /** The GROUP BY expressions, as SQL. */
  readonly #groupTerms: readonly string[];
  readonly #toSql: (tokens: Tokens) => string;

  constructor(query: SelectParts, groupTerms: readonly string[], toSql: (tokens: Tokens) => string) {
    this.#query = query;
    this.#groupTerms = groupTerms;
    this.#toSql = toSql;
  }

  /** Selects the user's columns, followed by what identifies the result row: its match, or its GROUP BY values. */
  selectRows(unit: "row" | "group", conditions: readonly string[] = []): string {
    const { SELECT, WHERE, GROUP, HAVING, sources } = this.#query;
    const identifyingColumns = unit === "row" ? sources.flatMap(keyColumns) : this.#groupTerms;
    const filters = WHERE.length === 0 ? [] : [WHERE];
    const select = this.#select([this.#toSql(SELECT), ...identifyingColumns], filters, conditions);
    return select + this.#clause("GROUP BY", GROUP) + this.#clause("HAVING", HAVING);
  }

  /** Like `selectRows`, for the full result in the user's order. */
  selectAllRows(unit: "row" | "group"): string {
    return this.selectRows(unit) + this.#clause("ORDER BY", this.#query.ORDER);
  }

  /** Selects matches, each followed by its GROUP BY values. `filters` come from the user's WHERE clause. */
  selectMatches(filters: readonly Tokens[], conditions: readonly string[]): string {
    return this.#select([...this.#query.sources.flatMap(keyColumns), ...this.#groupTerms], filters, conditions);
  }

  /** The conditions for the row of this table whose key is in `@k0`, `@k1`, … */
  keyConditions(source: Source): string[] {
    const conditions = [keyEquals(source.table.key, { alias: source.alias, valueFor: (_, i) => `@k${i}` })];
    // Without a join, the key selects at most one row, which needs no deadline.
    return this.#query.sources.length > 1 ? [...conditions, ...this.#deadlineChecks()] : conditions;
  }

  /** The conditions for the group whose GROUP BY values are in `@k0`, `@k1`, … */
  groupConditions(): string[] {
    return [...this.#groupTerms.map((term, i) => `${term} IS @k${i}`), ...this.#deadlineChecks()];
  }

  /** A join or a group can visit many rows. These conditions are always true, but throw once the time is up. */
  #deadlineChecks(): string[] {
    return this.#query.sources.map((source) => `${TICK}(${keyColumns(source).join(", ")})`);
  }

  #select(columns: readonly string[], filters: readonly Tokens[], conditions: readonly string[]): string {
    const allConditions = [...filters.map((filter) => `(${this.#toSql(filter)})`), ...conditions];
    const where = allConditions.length === 0 ? "" : ` WHERE ${allConditions.join(" AND ")}`;
    return `SELECT ${columns.join(", ")} FROM ${this.#toSql(this.#query.FROM)}${where}`;
  }

  #clause(keywords: string, tokens: Tokens): string {
    return tokens.length === 0 ? "" : ` ${keywords} ${this.#toSql(tokens)}`;
  }
}

function keyColumns({ alias, table }: Source): string[] {
  return table.key.map((column) => `${quoteName(alias)}.${quoteName(column)}`);
}
