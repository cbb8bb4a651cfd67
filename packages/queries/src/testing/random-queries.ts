/** Random SELECTs of every shape over a random schema. */
import type { Rng, SqlValue } from "@patina/base";
import type { RandomTables } from "./random-tables.ts";

export interface RandomQuery {
  readonly sql: string;
  readonly params: readonly SqlValue[];
  /** The query is sorted, and a follower asks for ranks. */
  readonly isRanked: boolean;
}

interface From {
  readonly text: string;
  readonly columns: readonly string[];
}

const COMMON_JOINS = ["JOIN", "LEFT JOIN", "LEFT OUTER JOIN", "INNER JOIN"];
const RARE_JOINS = ["RIGHT JOIN", "FULL JOIN", "CROSS JOIN", ","];

export class RandomQueries {
  readonly #rng: Rng;
  readonly #schema: RandomTables;
  #aliases = 0;

  constructor(rng: Rng, schema: RandomTables) {
    this.#rng = rng;
    this.#schema = schema;
  }

  next(): RandomQuery {
    const from = this.#from();
    const shape = this.#pick([() => this.#rows(from), () => this.#groups(from), () => this.#other(from)])();
    const order = this.#rng.chance(0.25) ? ` ORDER BY 1 ${this.#pick(["", "DESC"])}, 2` : "";
    const limit = order !== "" && this.#rng.chance(0.5) ? this.#pick([" LIMIT 2", " LIMIT 3 OFFSET 1"]) : "";
    const sql = shape + order + limit;
    const params = [...sql.matchAll(/\?/g)].map(() => this.#schema.value());
    return { sql, params, isRanked: order !== "" && this.#rng.chance(0.5) };
  }

  #pick<T>(items: readonly T[]): T {
    return this.#schema.pick(items);
  }

  #source(): From {
    const { name, columns } = this.#pick(this.#schema.tables);
    const alias = `s${this.#aliases++}`;
    return { text: `${name} ${this.#pick(["", "AS "])}${alias}`, columns: columns.map((it) => `${alias}.${it}`) };
  }

  #from(): From {
    let { text, columns } = this.#source();
    const joins = this.#pick([0, 0, 1, 1, 1, 2]);
    for (let i = 0; i < joins; i++) {
      const next = this.#source();
      const join = this.#pick(this.#rng.chance(0.85) ? COMMON_JOINS : RARE_JOINS);
      const on = `ON ${this.#pick(next.columns)} ${this.#pick(["=", "=", "=", "<", "IS"])} ${this.#pick(columns)}`;
      columns = [...columns, ...next.columns];
      const ways = [on, on, on, `${on} AND ${this.#condition({ text, columns })}`, ...(i === 0 ? ["USING (a)"] : [])];
      const isNatural = i === 0 && join !== "," && this.#rng.chance(0.05);
      text += isNatural ? ` NATURAL ${join} ${next.text}` : ` ${join} ${next.text} ${this.#pick(ways)}`;
    }
    return { text, columns };
  }

  #condition({ columns }: From): string {
    const [x, y] = [this.#pick(columns), this.#pick(columns)];
    const value = this.#pick(["?", "?", "1", "2", "'x'", "'1'", "2.0"]);
    return this.#pick([
      `${x} = ${value}`,
      `${value} == ${x}`,
      `${x} IN (${value}, ?, 3)`,
      `${x} IS NULL`,
      `${x} IS DISTINCT FROM ${y}`,
      `${x} ${this.#pick([">=", "<=", "!=", "NOT IN (1) =", "COLLATE NOCASE ="])} ${value}`,
      `${x} BETWEEN 1 AND ${y} = 1`,
      `NOT ${x} = ${value}`,
      `(${x} = ${value} OR ${y} IS NULL)`,
      `CASE WHEN ${y} AND ${x} = 1 AND 1 THEN 0 ELSE 1 END`,
    ]);
  }

  #where(from: From): string {
    const [p, q] = [this.#condition(from), this.#condition(from)];
    const condition = this.#pick(["", "", p, p, p, `${p} AND ${q}`, `(${p} AND (${q}))`, `${p} OR 1 AND ${q}`]);
    return `FROM ${from.text}${condition === "" ? "" : ` WHERE ${condition}`}`;
  }

  #expression({ columns }: From): string {
    const [x, y] = [this.#pick(columns), this.#pick(columns)];
    return this.#pick([
      x,
      x,
      x,
      x,
      `${x} + 1`,
      `coalesce(${x}, ${y}, 0)`,
      `json_array(hex(${x}))`,
      `date(${x} + 0, 'unixepoch')`,
    ]);
  }

  #pair(from: From): string {
    return `${this.#expression(from)} AS p, ${this.#expression(from)} AS q ${this.#where(from)}`;
  }

  #rows(from: From): string {
    const isAmbiguous = /USING|NATURAL/.test(from.text) && /RIGHT|FULL/.test(from.text); // SQLite refuses a star there.
    return this.#rng.chance(0.15) && !isAmbiguous ? `SELECT * ${this.#where(from)}` : `SELECT ${this.#pair(from)}`;
  }

  #groups(from: From): string {
    const [term, x, y] = [this.#expression(from), this.#pick(from.columns), this.#pick(from.columns)];
    const filtered = `count(*) FILTER (WHERE ${this.#condition(from)})`;
    const calls = ["count(*)", filtered, `count(DISTINCT ${x})`, `group_concat(hex(${x}))`, x];
    const aggregate = this.#pick([...calls, ...["count", "sum", "min", "max", "avg"].map((name) => `${name}(${x})`)]);
    const having = this.#pick(["", "", " HAVING count(*) > 1", " HAVING q"]);
    if (this.#rng.chance(0.25)) return `SELECT count(*), ${aggregate} AS q ${this.#where(from)}${having}`;
    const by = this.#pick([term, term, "1", "p", `${term}, ${y}`]);
    return `SELECT ${term} AS p, ${aggregate} AS q ${this.#where(from)} GROUP BY ${by}${having}`;
  }

  #other(from: From): string {
    const inner = this.#source();
    const [x, y, z] = [this.#pick(from.columns), this.#pick(from.columns), this.#pick(inner.columns)];
    const not = this.#pick(["", "NOT"]);
    const over = this.#pick(["rank()", "row_number()", `sum(${y})`, `lag(${y})`]);
    const view = this.#pick(this.#schema.views);
    return this.#pick([
      `SELECT DISTINCT ${this.#pair(from)}`,
      `SELECT ${x}, ${over} OVER (PARTITION BY ${x} ORDER BY ${y}) ${this.#where(from)}`,
      `SELECT ${x}, count(*) OVER w ${this.#where(from)} WINDOW w AS (ORDER BY ${y})`,
      `SELECT ${x}, ${y} FROM ${from.text} WHERE ${not} EXISTS (SELECT 1 FROM ${inner.text} WHERE ${z} = ${x})`,
      `SELECT ${x}, ${y} FROM ${from.text} WHERE ${x} ${not} IN (SELECT ${z} ${this.#where(inner)})`,
      `SELECT ${x}, (SELECT count(*) FROM ${inner.text} WHERE ${z} = ${y}) ${this.#where(from)}`,
      `SELECT p, max(q) FROM (SELECT ${this.#pair(from)}) GROUP BY p`,
      `WITH w AS (SELECT ${this.#pair(from)}) SELECT q, ${z} FROM w JOIN ${inner.text} ON ${z} = p`,
      `WITH t0 AS (SELECT id, a FROM t1) SELECT id, a FROM t0`,
      `WITH RECURSIVE r (v) AS (VALUES (1) UNION SELECT a FROM t0, r WHERE id = v) SELECT v, 1 FROM r`,
      `SELECT ${this.#pair(from)} ${this.#pick(["UNION", "UNION ALL", "EXCEPT", "INTERSECT"])} SELECT ${this.#pair(inner)}`,
      `SELECT t1.id, e.value FROM t1, json_each(t1.doc) e`,
      `SELECT a, json_group_array(doc -> '$.n' ORDER BY id) FROM t0 WHERE b = ? GROUP BY a`,
      `SELECT a, b FROM ${view}`,
      `SELECT v.a, ${z} FROM ${view} v JOIN ${inner.text} ON ${z} = v.b`,
    ]);
  }
}
