/**
 * Parses a query from a PostgreSQL client into the tree defined in `tree.ts`, which the compiler then translates for
 * SQLite. The grammar is the part of PostgreSQL's SELECT that SQLite can run, plus SQLite's own syntax where the two do
 * not conflict. Expressions are parsed by `expressions.ts`, and statements that write are rejected here.
 */
import { AppError } from "@patina/base";
import { unsupported } from "../refusals.js";
import { Cursor } from "./cursor.js";
import { ExpressionReader } from "./expressions.js";
import type { Alias, Body, Expression, Item, Query, Select, Source } from "./tree.js";

const OTHER_VERB = new RegExp(
  `^(${`insert update delete replace merge create alter drop truncate copy listen unlisten notify grant revoke vacuum analyze reindex
        pragma attach detach call do lock comment refresh`.replace(/\s+/g, "|")})$`,
);

export function parseQuery(sql: string): Query {
  return whole(new Cursor(sql));
}

/** Parses the query inside a CREATE VIEW statement. */
export function parseView(sql: string): Query {
  const cursor = new Cursor(sql);
  while (!cursor.take("as")) cursor.next();
  return whole(cursor);
}

function whole(cursor: Cursor): Query {
  const query = new QueryReader(cursor).query();
  if (cursor.peek() !== undefined) throw cursor.unexpected();
  return query;
}

class QueryReader {
  readonly #in: Cursor;
  readonly #values: ExpressionReader;

  constructor(cursor: Cursor) {
    this.#in = cursor;
    this.#values = new ExpressionReader(cursor, () => this.query());
  }

  query(): Query {
    return this.#in.deeper(() => {
      const hasNamed = this.#in.take("with");
      const isRecursive = hasNamed && this.#in.take("recursive");
      const named = hasNamed ? this.#in.list(() => this.#named()) : [];
      const body = this.#combined(["union", "except"], () => this.#combined(["intersect"], () => this.#body()));
      return { kind: "query", isRecursive, named, body, order: this.#values.order(), ...this.#page() };
    });
  }

  #named(): Query["named"][number] {
    const alias = { name: this.#in.name(), columns: this.#names() };
    this.#in.expect("as");
    if (!this.#in.take("materialized")) this.#in.take("not", "materialized");
    return { alias, query: this.#in.inParentheses(() => this.query()) };
  }

  #page(): Pick<Query, "limit" | "offset"> {
    let limit: Expression | undefined;
    let offset: Expression | undefined;
    for (;;) {
      if (this.#in.take("limit")) {
        limit = this.#in.take("all") ? undefined : this.#values.read();
        if (this.#in.take(",")) [offset, limit] = [limit, this.#values.read()];
      } else if (this.#in.take("offset")) {
        offset = this.#values.read();
        this.#in.takeOne("row", "rows");
      } else if (this.#in.take("fetch", "first") || this.#in.take("fetch", "next")) {
        limit = /^rows?$/.test(this.#in.word()) ? { kind: "number", text: "1" } : this.#values.read();
        this.#in.takeOne("row", "rows");
        if (!this.#in.take("only")) throw unsupported("FETCH without ONLY", "Filter by rank() to keep ties.");
      } else return { limit, offset };
    }
  }

  #combined(operators: readonly string[], read: () => Body): Body {
    let left = read();
    for (let word = this.#in.takeOne(...operators); word !== undefined; word = this.#in.takeOne(...operators)) {
      const isAll = this.#in.takeOne("all", "distinct") === "all";
      if (isAll && word !== "union") throw unsupported(`${word.toUpperCase()} ALL`, "Leave out ALL, or use EXISTS.");
      left = { kind: "set", operator: isAll ? "UNION ALL" : word.toUpperCase(), left, right: read() };
    }
    return left;
  }

  #body(): Body {
    const verb = this.#in.word();
    if (verb === "(") return this.#in.inParentheses(() => this.query());
    if (this.#in.take("select")) return this.#select();
    if (this.#in.take("values")) {
      return { kind: "values", rows: this.#in.list(() => this.#in.inParentheses(() => this.#values.list())) };
    }
    if (/^(explain|table|declare|fetch|prepare|execute)$/.test(verb))
      throw unsupported(verb.toUpperCase(), "Send a SELECT.");
    if (!OTHER_VERB.test(verb)) throw this.#in.unexpected();
    throw new AppError("sql-not-allowed", `a query may not run ${verb.toUpperCase()}`, {
      hint: "Only one read-only SELECT is accepted here; writes go to /v1/transactions.",
    });
  }

  #select(): Select {
    if (this.#in.take("distinct", "on")) {
      throw unsupported("DISTINCT ON", "Keep the rows where row_number() OVER (PARTITION BY … ORDER BY …) is 1.");
    }
    const window = (): Select["windows"][number] => ({
      name: this.#in.until("as", () => this.#in.name()),
      window: this.#values.window(),
    });
    return {
      kind: "select",
      isDistinct: this.#in.takeOne("distinct", "all") === "distinct",
      items: this.#in.list(() => this.#item()),
      from: this.#in.take("from") ? this.#in.list(() => this.#joined()) : [],
      where: this.#values.after("where"),
      groups: this.#in.take("group", "by") ? this.#values.list() : [],
      having: this.#values.after("having"),
      windows: this.#in.take("window") ? this.#in.list(window) : [],
    };
  }

  #item(): Item {
    if (this.#in.take("*")) return { kind: "star", table: undefined };
    if (this.#in.word(3) === "." && this.#in.word(4) === "*") this.#in.take("public", ".");
    if (this.#in.word(1) === "." && this.#in.word(2) === "*") {
      const table = this.#in.name();
      this.#in.expect(".", "*");
      return { kind: "star", table };
    }
    return { kind: "value", value: this.#values.read(), alias: this.#aliasName() };
  }

  #joined(): Source {
    for (let left = this.#source(); ;) {
      const isNatural = this.#in.take("natural");
      const side = this.#in.takeOne("inner", "cross", "left", "right", "full");
      if (side === undefined && !isNatural && this.#in.word() !== "join") return left;
      this.#in.take("outer");
      this.#in.expect("join");
      const right = this.#source();
      const on = this.#values.after("on");
      const using = on === undefined && this.#in.take("using") ? this.#names() : [];
      left = { kind: "join", side: side ?? "inner", left, right, on, using: isNatural ? "natural" : using };
    }
  }

  #source(): Source {
    if (this.#in.word() === "(") {
      let ahead = 1;
      while (this.#in.word(ahead) === "(") ahead++;
      if (!this.#in.isAtQuery(ahead)) return this.#in.inParentheses(() => this.#in.deeper(() => this.#joined()));
      return { kind: "query", query: this.#in.inParentheses(() => this.query()), alias: this.#alias("") };
    }
    if (!this.#in.isAtName()) throw this.#in.unexpected();
    if (this.#in.word() === "only") throw unsupported("ONLY", "Leave it out: no table inherits from another.");
    let [schema, name]: [string | undefined, string] = [undefined, this.#in.name()];
    while (this.#in.take(".")) [schema, name] = [name, this.#in.name()];
    if (this.#in.word() === "(") return { kind: "function", call: this.#values.call(name), alias: this.#alias(name) };
    const alias =
      this.#in.word() === "indexed" && this.#in.word(1) === "by" ? { name, columns: [] } : this.#alias(name);
    // Skip SQLite's planner hints, which do not affect the result.
    if (this.#in.take("indexed", "by")) this.#in.name();
    else this.#in.take("not", "indexed");
    return { kind: "table", schema, name, alias };
  }

  #alias(fallback: string): Alias {
    const name = this.#aliasName();
    return name === undefined ? { name: fallback, columns: [] } : { name, columns: this.#names() };
  }

  #aliasName(): string | undefined {
    return this.#in.take("as") || this.#in.isAtName() ? this.#in.name() : undefined;
  }

  #names(): string[] {
    return this.#in.word() === "(" ? this.#in.inParentheses(() => this.#in.list(() => this.#in.name())) : [];
  }
}
