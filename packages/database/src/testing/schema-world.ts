/**
 * Members that change one schema at the same time. A history is a text of steps:
 *
 *   drop 0 · text 0 · write 1 · deliver 0 1 · text 1
 *
 * At the end everything is delivered, and dropped data is erased. Then all members must show the same row: the latest
 * write without the values that a drop has erased.
 */
import { deepEqual, equal, notEqual } from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { heldVersions, type Hlc, must, NO_HOLDING, type RowWrite, type SqlValue, type Write } from "@patina/base";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { Oracle, idOf, textOf } from "./oracle.ts";
import { openTestDatabase, type Scratch, scrubbed } from "./scratch-database.ts";

type Type = "text" | "number" | "plain";

/** The column or table that is added, hidden and dropped. */
export interface Subject {
  readonly table: string;
  /** The name for `schema drop`. */
  readonly name: string;
  /** Schemas with the subject, whose column `zone` has one type or the other, and one without it. */
  readonly schemas: Readonly<Record<Type, string>>;
}

const tableSql = (name: string, zone = ""): string =>
  `CREATE TABLE ${name} (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT ''${zone});`;
const TEXT = ", zone TEXT NOT NULL DEFAULT 'z'";
const NUMBER = ", zone INTEGER NOT NULL DEFAULT 7";
const OTHER = tableSql("other");

export const COLUMN: Subject = {
  table: "t",
  name: "t.zone",
  schemas: { text: tableSql("t", TEXT), number: tableSql("t", NUMBER), plain: tableSql("t") },
};
export const TABLE: Subject = {
  table: "t",
  name: "t",
  schemas: { text: OTHER + tableSql("t", TEXT), number: OTHER + tableSql("t", NUMBER), plain: OTHER },
};

/** The history so far: every change, and the times of drops and returns. */
interface Past {
  readonly oracle: Oracle;
  readonly drops: readonly Hlc[];
  readonly returns: readonly Hlc[];
  readonly ticks: number;
}

/** Closed members from which other histories can start. */
export interface Beginning extends Past {
  readonly paths: readonly string[];
}

const KEY = "a";
const WALL_MS = 1_790_000_000_000;
const BYTES_MAX = 1 << 30;

export class SchemaWorld {
  readonly #subject: Subject;
  readonly #paths: string[];
  readonly #stores: ReplicatedDatabase[];
  readonly #oracle: Oracle;
  readonly #drops: Hlc[];
  readonly #returns: Hlc[];
  #ticks: number;

  /** Members beyond those of the beginning have an empty file. */
  constructor(subject: Subject, scratch: Scratch, members: number, beginning?: Beginning) {
    this.#subject = subject;
    this.#paths = Array.from({ length: members }, () => scratch.newPath());
    beginning?.paths.forEach((path, i) => copyFileSync(path, must(this.#paths[i], "a path")));
    this.#stores = this.#paths.map((path, i) => openTestDatabase(path, i + 1, subject.schemas.plain));
    this.#oracle = beginning?.oracle.clone() ?? new Oracle();
    this.#drops = [...(beginning?.drops ?? [])];
    this.#returns = [...(beginning?.returns ?? [])];
    this.#ticks = beginning?.ticks ?? 0;
  }

  run(history: string): void {
    for (const step of history.split(" · ")) if (step !== "") this.#do(step);
  }

  /** Every step that would change something. */
  choices(): string[] {
    return this.#stores.flatMap((database, i) => {
      const isShown = this.#typeAt(database) !== "plain";
      const schemas = isShown ? ["plain"] : ["text", "number", ...(this.#isHidden(database) ? ["drop"] : [])];
      const writes = isShown || this.#subject === COLUMN ? ["write", "update", "delete"] : [];
      const behind = this.#stores.flatMap((to, j) => (i !== j && lacks(to, database) ? [j] : []));
      const news = behind.flatMap((j) => [`deliver ${i} ${j}`, `tell ${i} ${j}`, `snapshot ${i} ${j}`]);
      const rest = database.schemas.isErasing ? ["sweep", "restart"] : ["restart"];
      return [...[...schemas, ...writes, ...rest].map((step) => `${step} ${i}`), ...news];
    });
  }

  /** Delivers everything, and erases dropped data. */
  settle(): void {
    for (let isNews = true; isNews;) {
      isNews = false;
      for (const from of this.#stores) {
        for (const to of this.#stores) isNews = (from !== to && deliver(from, to)) || isNews;
      }
    }
    for (const database of this.#stores) sweep(database);
  }

  /** Throws unless all members show the expected rows and have the same digest. */
  check(): void {
    const schemas = this.#stores.map((database) => database.schemas.current().sql);
    equal(new Set(schemas).size, 1, "members have different schemas");
    const shown = this.#stores.map((database) => this.#shown(database));
    equal(new Set(shown).size, 1, `members show different rows: ${shown.join(" / ")}`);
    const digests = this.#stores.map((database) => database.comparableDigest());
    notEqual(digests[0], undefined, "digests cannot be compared");
    equal(new Set(digests).size, 1, "members have different digests");
    equal(shown[0], this.#expected(), "members do not show the latest write, less what was dropped");
  }

  /** Throws unless the members' digests match their rows. */
  scrub(): void {
    for (const path of this.#paths) equal(scrubbed(path), "", "scrub found");
  }

  close(): Beginning {
    for (const database of this.#stores) database.close();
    return { paths: this.#paths, oracle: this.#oracle, drops: this.#drops, returns: this.#returns, ticks: this.#ticks };
  }

  #do(step: string): void {
    const [what = "", at, to] = step.split(" ");
    const { table, name, schemas } = this.#subject;
    const database = this.#database(at);
    switch (what) {
      case "text":
      case "number":
        this.#put(database, must(database.schemas.plan(schemas[what]).write, "a change"));
        return void this.#returns.push(database.highWater());
      case "plain":
        return this.#put(database, must(database.schemas.plan(schemas.plain, [name]).write, "a change"));
      case "drop":
        this.#put(database, database.schemas.buildDropWrite([name]));
        return void this.#drops.push(database.highWater());
      case "write": // All columns that the member shows.
        return this.#put(database, { table, values: { id: KEY, ...this.#newValues(database) } });
      case "update": // One column, while the others stay.
        return this.#commit(database, {
          kind: "statements",
          statements: [{ sql: `UPDATE ${table} SET v = ?`, params: [`v${this.#ticks}`] }],
        });
      case "delete":
        return this.#put(database, { table, values: { id: KEY }, deleted: true });
      case "deliver":
        return void deliver(database, this.#database(to));
      case "tell": // Only its own changes. Of others' changes, the receiver may know more.
        return void deliver(database, this.#database(to), [database.origin]);
      case "snapshot":
        return snapshot(database, this.#database(to));
      case "sweep":
        return sweep(database);
      case "restart":
        database.close();
        this.#stores[Number(at)] = openTestDatabase(
          must(this.#paths[Number(at)], "a path"),
          Number(at) + 1,
          schemas.plain,
        );
        return;
      default:
        throw new Error(`no such step: ${step}`);
    }
  }

  #database(at: string | undefined): ReplicatedDatabase {
    return must(this.#stores[Number(at)], `member ${at}`);
  }

  #put(database: ReplicatedDatabase, row: RowWrite): void {
    this.#commit(database, { kind: "rows", rows: [row] });
  }

  #commit(database: ReplicatedDatabase, write: Write): void {
    const outcome = must(database.commit([write], WALL_MS + ++this.#ticks)[0], "an outcome");
    if (!outcome.ok) throw outcome.error;
    if (outcome.change !== undefined) this.#oracle.apply(outcome.change);
  }

  #newValues(database: ReplicatedDatabase): Record<string, SqlValue> {
    const n = this.#ticks;
    const zone = { text: { zone: `x${n}` }, number: { zone: BigInt(100 + n) }, plain: {} }[this.#typeAt(database)];
    return { v: `v${n}`, ...zone };
  }

  #typeAt(database: ReplicatedDatabase): Type {
    const { sql } = database.schemas.current();
    const { text, number } = this.#subject.schemas;
    return sql === text ? "text" : sql === number ? "number" : "plain";
  }

  #isHidden(database: ReplicatedDatabase): boolean {
    try {
      return database.schemas.buildDropWrite([this.#subject.name]).table !== "";
    } catch {
      return false;
    }
  }

  #shown(database: ReplicatedDatabase): string {
    const type = this.#typeAt(database);
    if (type === "plain" && this.#subject === TABLE) return "no table";
    const rows = database.read(`SELECT v ${type === "plain" ? "" : ", zone"} FROM t WHERE id = ?`, [KEY]);
    return rows[0]?.map(textOf).join("|") ?? "no row";
  }

  /** The expected value of `#shown`. */
  #expected(): string {
    const type = this.#typeAt(must(this.#stores[0], "a member"));
    if (type === "plain" && this.#subject === TABLE) return "no table";
    const dropped = sorted(this.#drops).at(-1) ?? 0n;
    // If a member has not received the drop, its update keeps the column's value from before the drop.
    const returned = (this.#subject === COLUMN && sorted(this.#returns).find((hlc) => hlc > dropped)) || 0n;
    const row = this.#oracle.winners.get(idOf({ table: "t", key: [KEY] }));
    const hlc = row?.stamp[1] ?? 0n;
    if (row?.cells === undefined || (this.#subject === TABLE && hlc < dropped)) return "no row";
    const zone = hlc < dropped || hlc < returned ? undefined : row.cells.get("zone");
    // SQLite keeps a word in an INTEGER column, but would convert a number in a TEXT column.
    const values = { plain: [], text: [typeof zone === "string" ? zone : "z"], number: [zone ?? 7n] }[type];
    return [row.cells.get("v") ?? "", ...values].map(textOf).join("|");
  }
}

function sorted(stamps: readonly Hlc[]): Hlc[] {
  return stamps.toSorted((a, b) => (a < b ? -1 : 1));
}

function sweep(database: ReplicatedDatabase): void {
  while (database.maintain(100));
}

function lacks(to: ReplicatedDatabase, from: ReplicatedDatabase): boolean {
  return [...from.holdings()].some(([origin, holding]) => {
    return !heldVersions(holding).subtract(heldVersions(to.holdings().get(origin) ?? NO_HOLDING)).isEmpty;
  });
}

/** Sends a member what it lacks of these origins. False if it lacks nothing. */
function deliver(from: ReplicatedDatabase, to: ReplicatedDatabase, origins = [...from.holdings().keys()]): boolean {
  let isNews = false;
  for (const origin of origins) {
    const held = heldVersions(from.holdings().get(origin) ?? NO_HOLDING);
    const wanted = held.subtract(heldVersions(to.holdings().get(origin) ?? NO_HOLDING));
    if (wanted.isEmpty) continue;
    const { changes, empty } = from.extract(origin, wanted, BYTES_MAX);
    deepEqual(to.apply(changes, [{ origin, versions: empty }]).quarantined, [], "a change cannot be applied");
    isNews = true;
  }
  return isNews;
}

/** Sends all rows of one member to another, one by one. The receiver erases dropped data in between. */
function snapshot(from: ReplicatedDatabase, to: ReplicatedDatabase): void {
  const held = [...from.holdings()].map(([origin, holding]) => ({ origin, versions: heldVersions(holding) }));
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = from.snapshot(after, 1);
    deepEqual(to.join(changes, new Map()).quarantined, [], "a row cannot be joined");
    sweep(to);
    after = next;
  } while (after !== undefined);
  to.apply(
    [],
    held.filter(({ origin }) => origin !== to.origin),
  );
}
