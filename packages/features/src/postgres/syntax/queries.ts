/**
 * Parses a query from a PostgreSQL client into the tree defined in `tree.ts`, which the compiler then translates for
 * SQLite. The grammar is the part of PostgreSQL's SELECT that SQLite can run, plus SQLite's own syntax where the two do
 * not conflict. Expressions are parsed by `expressions.ts`, and statements that write are rejected here.
 *
 * This is a recursive-descent parser, in which each method reads the part of the grammar that it is named after.
 *
 * On the token cursor, `peekWord(n)` looks n tokens past the next one, and `takeIf` consumes a sequence of tokens if it
 * comes next. `takeOne` consumes one of several alternatives, and `list` reads items separated by commas.
 *
 * A library with PostgreSQL's grammar, such as libpg-query, would reject the SQLite syntax in which views are written.
 */
import { AppError } from "@patina/base";
import { unsupported } from "../refusals.ts";
import { readCall, readOrder, readWindow } from "./calls.ts";
import { Cursor } from "./cursor.ts";
import { ExpressionReader } from "./expressions.ts";
import type { Alias, Body, Expression, Item, Query, Select, Source } from "./tree.ts";

/** The first words of statements that are not read-only queries. */
const NON_QUERY_VERB = new RegExp(
  `^(${`insert update delete replace merge create alter drop truncate copy listen unlisten notify grant revoke vacuum analyze reindex
        pragma attach detach call do lock comment refresh`.replace(/\s+/g, "|")})$`,
);

export function parseQuery(sql: string): Query {
  return parseToEnd(new Cursor(sql));
}

/** Parses the query inside a CREATE VIEW statement. */
export function parseView(sql: string): Query {
  const cursor = new Cursor(sql);
  while (!cursor.takeIf("as")) cursor.next();
  return parseToEnd(cursor);
}

function parseToEnd(cursor: Cursor): Query {
  const query = new QueryReader(cursor).query();
  if (cursor.peek() !== undefined) throw cursor.unexpected();
  return query;
}

class QueryReader {
  readonly #cursor: Cursor;
  readonly #expressions: ExpressionReader;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
    this.#expressions = new ExpressionReader(cursor, () => this.query());
  }

  query(): Query {
    return this.#cursor.withinDepthLimit(() => {
      const hasWith = this.#cursor.takeIf("with");
      const isRecursive = hasWith && this.#cursor.takeIf("recursive");
      const named = hasWith ? this.#cursor.list(() => this.#withQuery()) : [];
      // INTERSECT binds more tightly than UNION and EXCEPT.
      const readIntersection = (): Body => this.#setOperations(["intersect"], () => this.#body());
      const body = this.#setOperations(["union", "except"], readIntersection);
      return {
        kind: "query",
        isRecursive,
        named,
        body,
        order: readOrder(this.#expressions),
        ...this.#limitAndOffset(),
      };
    });
  }

  #withQuery(): Query["named"][number] {
    const alias = { name: this.#cursor.readName(), columns: this.#columnNames() };
    this.#cursor.expect("as");
    // Skip the planner hints MATERIALIZED and NOT MATERIALIZED.
    if (!this.#cursor.takeIf("materialized")) this.#cursor.takeIf("not", "materialized");
    return { alias, query: this.#cursor.inParentheses(() => this.query()) };
  }

  #limitAndOffset(): Pick<Query, "limit" | "offset"> {
    let limit: Expression | undefined;
    let offset: Expression | undefined;
    for (;;) {
      if (this.#cursor.takeIf("limit")) {
        limit = this.#cursor.takeIf("all") ? undefined : this.#expressions.read();
        // In SQLite's `LIMIT 20, 10`, the first number is the offset.
        if (this.#cursor.takeIf(",")) [offset, limit] = [limit, this.#expressions.read()];
      } else if (this.#cursor.takeIf("offset")) {
        offset = this.#expressions.read();
        this.#cursor.takeOne("row", "rows");
      } else if (this.#cursor.takeIf("fetch", "first") || this.#cursor.takeIf("fetch", "next")) {
        limit = /^rows?$/.test(this.#cursor.peekWord()) ? { kind: "number", text: "1" } : this.#expressions.read();
        this.#cursor.takeOne("row", "rows");
        if (!this.#cursor.takeIf("only")) throw unsupported("FETCH without ONLY", "Filter by rank() to keep ties.");
      } else return { limit, offset };
    }
  }

  #setOperations(operators: readonly string[], read: () => Body): Body {
    let left = read();
    for (let word = this.#cursor.takeOne(...operators); word !== undefined; word = this.#cursor.takeOne(...operators)) {
      const isAll = this.#cursor.takeOne("all", "distinct") === "all";
      if (isAll && word !== "union") throw unsupported(`${word.toUpperCase()} ALL`, "Leave out ALL, or use EXISTS.");
      left = { kind: "set", operator: isAll ? "UNION ALL" : word.toUpperCase(), left, right: read() };
    }
    return left;
  }

  #body(): Body {
    const verb = this.#cursor.peekWord();
    if (verb === "(") return this.#cursor.inParentheses(() => this.query());
    if (this.#cursor.takeIf("select")) return this.#select();
    if (this.#cursor.takeIf("values")) {
      return {
        kind: "values",
        rows: this.#cursor.list(() => this.#cursor.inParentheses(() => this.#expressions.list())),
      };
    }
    if (/^(explain|table|declare|fetch|prepare|execute)$/.test(verb))
      throw unsupported(verb.toUpperCase(), "Send a SELECT.");
    if (!NON_QUERY_VERB.test(verb)) throw this.#cursor.unexpected();
    throw new AppError("sql-not-allowed", `a query may not run ${verb.toUpperCase()}`, {
      hint: "Only one read-only SELECT is accepted here; writes go to /v1/transactions.",
    });
  }

  #select(): Select {
    if (this.#cursor.takeIf("distinct", "on")) {
      throw unsupported("DISTINCT ON", "Keep the rows where row_number() OVER (PARTITION BY … ORDER BY …) is 1.");
    }
    const window = (): Select["windows"][number] => ({
      name: this.#cursor.readThenExpect("as", () => this.#cursor.readName()),
      window: readWindow(this.#expressions),
    });
    return {
      kind: "select",
      isDistinct: this.#cursor.takeOne("distinct", "all") === "distinct",
      items: this.#cursor.list(() => this.#selectItem()),
      from: this.#cursor.takeIf("from") ? this.#cursor.list(() => this.#sourceWithJoins()) : [],
      where: this.#expressions.readIfIntroducedBy("where"),
      groups: this.#cursor.takeIf("group", "by") ? this.#expressions.list() : [],
      having: this.#expressions.readIfIntroducedBy("having"),
      windows: this.#cursor.takeIf("window") ? this.#cursor.list(window) : [],
    };
  }

  #selectItem(): Item {
    if (this.#cursor.takeIf("*")) return { kind: "star", table: undefined };
    // Skip the schema in `public.machines.*`.
    if (this.#cursor.peekWord(3) === "." && this.#cursor.peekWord(4) === "*") this.#cursor.takeIf("public", ".");
    if (this.#cursor.peekWord(1) === "." && this.#cursor.peekWord(2) === "*") {
      const table = this.#cursor.readName();
      this.#cursor.expect(".", "*");
      return { kind: "star", table };
    }
    return { kind: "value", value: this.#expressions.read(), alias: this.#aliasName() };
  }

  #sourceWithJoins(): Source {
    let left = this.#source();
    for (;;) {
      const isNatural = this.#cursor.takeIf("natural");
      const side = this.#cursor.takeOne("inner", "cross", "left", "right", "full");
      if (side === undefined && !isNatural && this.#cursor.peekWord() !== "join") return left;
      this.#cursor.takeIf("outer");
      this.#cursor.expect("join");
      const right = this.#source();
      const on = this.#expressions.readIfIntroducedBy("on");
      const using = on === undefined && this.#cursor.takeIf("using") ? this.#columnNames() : [];
      left = { kind: "join", side: side ?? "inner", left, right, on, using: isNatural ? "natural" : using };
    }
  }

  /** Parses one operand of FROM or JOIN. */
  #source(): Source {
    return this.#cursor.peekWord() === "(" ? this.#subqueryOrNestedJoin() : this.#tableOrFunction();
  }

  #subqueryOrNestedJoin(): Source {
    // Look past all opening parentheses to tell `((SELECT …))` from `((a JOIN b) JOIN c)`.
    let ahead = 1;
    while (this.#cursor.peekWord(ahead) === "(") ahead++;
    if (this.#cursor.isAtQuery(ahead))
      return { kind: "query", query: this.#cursor.inParentheses(() => this.query()), alias: this.#alias("") };
    return this.#cursor.inParentheses(() => this.#cursor.withinDepthLimit(() => this.#sourceWithJoins()));
  }

  #tableOrFunction(): Source {
    if (!this.#cursor.isAtName()) throw this.#cursor.unexpected();
    if (this.#cursor.peekWord() === "only") throw unsupported("ONLY", "Leave it out: no table inherits from another.");
    // Keep only the last two parts of a qualified name, which drops the name of the database.
    let schema: string | undefined;
    let name = this.#cursor.readName();
    while (this.#cursor.takeIf(".")) {
      schema = name;
      name = this.#cursor.readName();
    }
    if (this.#cursor.peekWord() === "(")
      return { kind: "function", call: readCall(this.#expressions, name), alias: this.#alias(name) };
    // INDEXED is not reserved, so it must not be mistaken for an alias in INDEXED BY.
    const alias =
      this.#cursor.peekWord() === "indexed" && this.#cursor.peekWord(1) === "by"
        ? { name, columns: [] }
        : this.#alias(name);
    // Skip SQLite's planner hints, which do not affect the result.
    if (this.#cursor.takeIf("indexed", "by")) this.#cursor.readName();
    else this.#cursor.takeIf("not", "indexed");
    return { kind: "table", schema, name, alias };
  }

  #alias(fallback: string): Alias {
    const name = this.#aliasName();
    return name === undefined ? { name: fallback, columns: [] } : { name, columns: this.#columnNames() };
  }

  #aliasName(): string | undefined {
    return this.#cursor.takeIf("as") || this.#cursor.isAtName() ? this.#cursor.readName() : undefined;
  }

  /** Parses an optional list of column names in parentheses. */
  #columnNames(): string[] {
    return this.#cursor.peekWord() === "("
      ? this.#cursor.inParentheses(() => this.#cursor.list(() => this.#cursor.readName()))
      : [];
  }
}
