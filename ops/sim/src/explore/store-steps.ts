/**
 * Steps that need the production store: owned rows, users' SQL, conditions, and schemas that a member cannot apply. Histories
 * with them can be replayed on SQLite, but are not searched.
 */
import type { DatabasePort } from "@patina/replication";
import { must, type RowWrite, type SqlValue, type Write } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { acknowledge } from "./acknowledged.ts";
import type { World } from "./world.ts";

/** SQL transactions by name. Each `#` becomes a new number. */
const SQL: Readonly<Record<string, readonly string[]>> = {
  move: ["UPDATE t SET id = 'b' WHERE id = 'a'"],
  swap: [
    "UPDATE t SET id = 'c' WHERE id = 'a'",
    "UPDATE t SET id = 'a' WHERE id = 'b'",
    "UPDATE t SET id = 'b' WHERE id = 'c'",
  ],
  again: ["DELETE FROM t WHERE id = 'a'", "INSERT INTO t (id, value) VALUES ('a', 's#')"],
  same: ["DELETE FROM t WHERE id IN ('a', 'b')", "INSERT INTO t (id, value) VALUES ('a', 'same'), ('b', 's#')"],
  replace: ["INSERT OR REPLACE INTO t (id, value) VALUES ('a', 'r#'), ('c', 'r#')"],
  all: ["UPDATE t SET value = value || '.'"],
  none: ["DELETE FROM t"],
  fromb: [
    "INSERT INTO t (id, value) SELECT 'c', value FROM t WHERE id = 'b' ON CONFLICT (id) DO UPDATE SET value = excluded.value || '#'",
  ],
  brief: [
    "INSERT OR IGNORE INTO t (id, value) VALUES ('c', 'q#')",
    "DELETE FROM t WHERE id = 'c'",
    "UPDATE t SET value = 'q#' WHERE id = 'a'",
  ],
};
/** A check that existing rows may violate, since members without it have accepted them. */
const CHECK = ", ok TEXT CHECK (value NOT LIKE 'bad%')";
const LATER = "\nCREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, value TEXT NOT NULL DEFAULT '');";
const KEYS = ["a", "b", "c"];
const STEPS = new Set([
  "schema",
  "erase",
  "put",
  "take",
  "touch",
  "end",
  "hand",
  "sql",
  "check",
  "later",
  "u",
  "bad",
  "badpair",
  "retry",
  "mix",
  "tag",
  "match",
]);

export function isStoreStep(word: string): boolean {
  return STEPS.has(word);
}

export function takeStoreStep(world: World, word: string, i: number, b: string, c: string): void {
  const database = world.storeOf(i);
  if (!(database instanceof ReplicatedDatabase)) throw new Error(`"${word}" takes the SQLite store`);
  const n = ++world.texts;
  switch (word) {
    case "put":
      return lease(world, i, { worker: `w${i}`, term: BigInt(n) });
    case "touch":
      return lease(world, i, { worker: `w${i}`, term: BigInt(n) });
    case "hand":
      return lease(world, i, { worker: `w${b}`, term: BigInt(n) });
    case "end":
      return write(world, i, { kind: "rows", rows: [{ table: "leases", values: { id: "a" }, deleted: true }] });
    case "take":
      return write(world, i, { kind: "handoffs", handoffs: [{ table: "leases", key: ["a"], to: undefined }] });
    case "mix": {
      const row = { table: "t", values: { id: c.slice(1), value: `m${n}` } };
      const owned =
        b === "end"
          ? { table: "leases", values: { id: "a" }, deleted: true }
          : { table: "leases", values: { id: "a", worker: b === "put" ? `w${i}` : b, term: BigInt(n) } };
      const first = c.startsWith("-") ? { table: "t", values: { id: c.slice(1) }, deleted: true } : row;
      return write(world, i, { kind: "rows", rows: [first, owned] });
    }
    case "sql": {
      const statements = must(SQL[b], `SQL named "${b}"`).map((sql) => ({
        sql: sql.replaceAll("#", String(n)),
        params: [],
      }));
      return write(world, i, { kind: "statements", statements });
    }
    case "bad":
      return write(world, i, { kind: "rows", rows: [row(b || "a", `bad${n}`)] });
    case "badpair":
      return write(world, i, { kind: "rows", rows: [row("a", `bad${n}`), row("b", `g${n}`)] });
    case "u": {
      const values = b === "-" ? { id: "a" } : { id: "a", value: `u${n}` };
      const rows: RowWrite[] = [{ table: "u", values, ...(b === "-" ? { deleted: true } : {}) }];
      return write(world, i, { kind: "rows", rows: b === "tu" ? [row("c", `u${n}`), ...rows] : rows });
    }
    case "check":
      if (b === "on") return schema(world, i, (sql) => sql.replace("DEFAULT ''", `DEFAULT ''${CHECK}`), []);
      return schema(world, i, (sql) => sql.replace(CHECK, ""), ["t.ok"]);
    case "schema":
      return schema(world, i, (sql) => withZone(sql, b), b === "plain" ? ["t.zone"] : []);
    case "erase":
      return void world.submit(i, { kind: "rows", rows: [database.schemas.buildDropWrite(["t.zone"])] });
    case "later":
      return schema(world, i, (sql) => sql + LATER, []);
    case "retry":
      if (database.quarantinedCount() > 0) database.retryQuarantined(undefined);
      return;
    case "tag":
      return void (world.own(i).tag = database.readObject("t", { id: "a" })?.tag);
    case "match": {
      const condition = { kind: "at", tags: [must(world.nodes[i]?.tag, "a tag that was read")] } as const;
      return write(world, i, { kind: "rows", rows: [{ ...row("a", `c${n}`), condition }] });
    }
  }
}

/** The value for column `zone`, if the schema has it. */
export function zoneOf(database: DatabasePort, n: number): RowWrite["values"] {
  const type =
    database instanceof ReplicatedDatabase ? /zone (\w+)/.exec(database.schemas.current().sql)?.[1] : undefined;
  return type === undefined ? {} : { zone: type === "TEXT" ? `x${n}` : BigInt(100 + n) };
}

/** Returns the schema with column `zone` of this type in table `t`, or without it for `plain`. */
function withZone(sql: string, type: string): string {
  const bare = sql.replace(/, zone [^,)]*?(?=\);)/, "");
  const column = { text: ", zone TEXT NOT NULL DEFAULT 'z'", number: ", zone INTEGER NOT NULL DEFAULT 7", plain: "" }[
    type
  ];
  return bare.replace("DEFAULT '');", `DEFAULT ''${must(column, `a schema named "${type}"`)});`);
}

const row = (id: string, value: string): RowWrite => ({ table: "t", values: { id, value } });

function lease(world: World, i: number, values: Readonly<Record<string, SqlValue>>): void {
  write(world, i, { kind: "rows", rows: [{ table: "leases", values: { id: "a", ...values } }] });
}

/** Records which rows the write changed by comparing them before and after, since a refused write is valid as well. */
function write(world: World, i: number, submitted: Write): void {
  const read = (): Map<string, string | undefined> => {
    const { seen } = world.storeOf(i);
    return new Map(KEYS.map((key) => [key, seen.get(`t/${key}`)?.text]));
  };
  const before = read();
  const outcome = world.submit(i, submitted);
  if (outcome?.ok !== true || outcome.change === undefined) return;
  const changed = [...read()]
    .map(([key, text]) => ({ key, text, replaced: before.get(key) }))
    .filter((it) => it.text !== it.replaced);
  world.acknowledged = acknowledge(world.acknowledged, world.storeOf(i), outcome.change, changed);
}

function schema(world: World, i: number, change: (sql: string) => string, removed: readonly string[]): void {
  const database = world.storeOf(i);
  if (!(database instanceof ReplicatedDatabase)) return;
  const sql = database.schemas.current().sql;
  if (change(sql) === sql) return;
  const planned = database.schemas.plan(change(sql), removed).write;
  if (planned !== undefined) world.submit(i, { kind: "rows", rows: [planned] });
}
