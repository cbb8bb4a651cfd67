/**
 * A random schema and random writes to it. Values come from a few that SQLite converts or compares in unexpected ways, so that joins
 * find partners and rows come, move and go often.
 */
import { must, type Rng, type SqlValue, type Statement } from "@patina/base";

export interface RandomTable {
  readonly name: string;
  readonly key: readonly string[];
  readonly columns: readonly string[];
}

const KEY_TYPES = ["TEXT", "INTEGER", "INT", "REAL", "BLOB"];
const TYPES = ["TEXT", "TEXT", "INTEGER", "INTEGER", "REAL", "NUMERIC", ""];
const COLLATED = ["TEXT COLLATE NOCASE", "TEXT COLLATE RTRIM"];
const USUAL: readonly SqlValue[] = [1n, 2n, 3n, 1n, 2n, null, "x"];
const ODD: readonly SqlValue[] = ["1", "1.0", " 2", "02", "X", "x ", "", 'a,"\n\t', 1, 2.5, 0n, -1n, Uint8Array.of(1)];
const DOCUMENTS = ["[]", "[1,2]", "[2,2,3]", '{"n":1}', '{"n":"x"}'];

export class RandomTables {
  readonly tables: readonly RandomTable[];
  /** Each has the columns `a` and `b`. */
  readonly views: readonly string[];
  readonly sql: string;
  readonly #rng: Rng;

  constructor(rng: Rng) {
    this.#rng = rng;
    this.tables = Array.from({ length: 2 + rng.below(2) }, (_, i) => {
      const key = rng.chance(0.3) ? ["part", "id"] : ["id"];
      return { name: `t${i}`, key, columns: [...key, "a", "b", "c", ...(rng.chance(0.3) ? ["n"] : [])] };
    });
    this.views = ["joined", "counted", "nested"];
    this.sql = [
      ...this.tables.map((table) => this.#create(table)),
      "CREATE VIEW joined AS SELECT t0.a, t1.b FROM t0 LEFT JOIN t1 ON t1.id = t0.c;",
      "CREATE VIEW counted AS SELECT a, count(*) AS b FROM t1 GROUP BY a;",
      "CREATE VIEW nested AS SELECT a, b FROM joined WHERE a IN (SELECT b FROM counted);",
    ].join("\n");
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#rng.below(items.length)] as T;
  }

  value(): SqlValue {
    return this.pick(this.#rng.chance(0.8) ? USUAL : ODD);
  }

  write(): Statement {
    const { name, key } = this.pick(this.tables);
    const id = (): bigint => BigInt(1 + this.#rng.below(4));
    const column = (): string => this.pick(["a", "b", "c"]);
    const values = [...key.map(id), this.value(), this.value(), this.value(), this.pick(DOCUMENTS)];
    const put = `INSERT OR REPLACE INTO ${name} (${key.join()}, a, b, c, doc) VALUES (${values.map(() => "?").join()})`;
    const writes: Statement[] = [
      ...Array.from({ length: 4 }, () => ({ sql: put, params: values })),
      { sql: `UPDATE ${name} SET ${column()} = ? WHERE id = ?`, params: [this.value(), id()] },
      { sql: `UPDATE ${name} SET ${column()} = ? WHERE ${column()} IS ?`, params: [this.value(), this.value()] },
      { sql: `UPDATE OR IGNORE ${name} SET id = ? WHERE id = ?`, params: [id(), id()] },
      { sql: `DELETE FROM ${name} WHERE id = ?`, params: [id()] },
      { sql: `DELETE FROM ${name} WHERE ${column()} = ?`, params: [this.value()] },
    ];
    return must(this.#rng.pick(writes), "a write");
  }

  #create({ name, key, columns }: RandomTable): string {
    const definitions = columns.map((column) => {
      if (key.includes(column)) return `${column} ${this.pick(KEY_TYPES)} NOT NULL`;
      if (column === "n") return `n ${this.pick(TYPES)} AS (json_extract(doc, '$.n'))`;
      return `${column} ${this.pick(this.#rng.chance(0.08) ? COLLATED : TYPES)}`;
    });
    const options = this.pick(["", " WITHOUT ROWID"]);
    const table = `CREATE TABLE ${name} (${definitions.join(", ")}, doc TEXT, PRIMARY KEY (${key.join()}))${options};`;
    return this.#rng.chance(0.5)
      ? table
      : `${table}\nCREATE INDEX ${name}_by ON ${name} (${this.pick(["a", "b", "c, a"])});`;
  }
}
