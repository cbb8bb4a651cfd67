/**
 * Runs each request on plain SQLite and on Patina, and judges the two outcomes. Patina must give the same rows, types
 * and counts, and fail where SQLite fails. It may refuse a request only for a reason that the manual lists and that
 * applies to this request, and must then change nothing.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { type RowWrite, type SqlValue, valueToJson } from "@patina/base";
import { parseSchema, quoteName } from "@patina/database";
import { typedCellsText } from "@patina/queries";
import { Follower } from "@patina/queries/testing";
import { vi } from "vitest";
import { type Outcome, PlainSqlite, type Rows } from "./plain-sqlite.ts";
import { type Refusal, REFUSALS, type Request } from "./request.ts";
import { errorText, type Subject } from "./subjects.ts";

/** The table with owners, and the position of its owner column. */
const OWNED = { table: "m", ownerAt: 4 };
/** The table whose key can be both 1 and 1.0. */
const BLOB_KEYED = "k";

interface Followed {
  readonly request: Request;
  readonly follower: Follower;
  /** The follower's number of changes when it was last compared. */
  changes: number;
}

export class Comparison {
  /** How often each verdict was reached, and each class of request occurred. */
  readonly counts: Record<string, number> = {};
  readonly differences: string[] = [];
  /** The grammar's rules that occurred in requests which succeeded on both sides. */
  readonly rulesAlike = new Set<string>();
  readonly #subject: Subject;
  readonly #plain: PlainSqlite;
  readonly #schemaSql: string;
  /** The numbers that have been keys of `BLOB_KEYED`, as Patina stored them. */
  readonly #spellings = new Set<SqlValue>();
  #followed: Followed[] = [];
  #following = new AbortController();

  constructor(subject: Subject, schemaSql: string) {
    this.#subject = subject;
    this.#schemaSql = schemaSql;
    this.#plain = new PlainSqlite(schemaSql);
  }

  /** Ends the live queries, and empties the tables on both sides. */
  async reset(): Promise<void> {
    this.#following.abort();
    this.#following = new AbortController();
    this.#followed = [];
    const rows = parseSchema(this.#schemaSql).tables.flatMap(({ name: table, key }) => {
      this.#plain.db.exec(`DELETE FROM ${quoteName(table)}`);
      const keys = this.#subject.database.read(`SELECT ${key.map(quoteName).join()} FROM ${quoteName(table)}`);
      return keys.map((cells): RowWrite => {
        const values = Object.fromEntries(key.map((column, at) => [column, cells[at] ?? null]));
        return { table, values, deleted: true, ...(table === OWNED.table && { claim: true }) };
      });
    });
    const outcome = await this.#subject.write({ kind: "rows", rows });
    if (!outcome.ok) throw outcome.error;
  }

  async transact(requests: readonly Request[]): Promise<void> {
    const plain = this.#plain;
    const ownedRows = (): Rows => (plain.tables.includes(OWNED.table) ? plain.rowsOf(OWNED.table) : []);
    const ownedBefore = ownedRows();
    const expected = plain.begin(requests);
    const breaksOwnersRules = isForbidden(ownedBefore, ownedRows(), this.#subject.worker);
    const got = await outcomeOf(async () => this.#subject.transact(requests));
    plain.end(expected.error === undefined && got.error === undefined);

    this.#adoptKeySpellings();
    for (const table of plain.tables) {
      const [wanted, stored] = [exactly(plain.rowsOf(table)), exactly(this.#rowsOf(table))];
      if (isDeepStrictEqual(wanted, stored)) continue;
      const only = (these: string[], those: string[]): string[] => these.filter((row) => !those.includes(row));
      const sqlite = { ...expected, [table]: only(wanted, stored) };
      return this.#differ("other rows are stored", requests, sqlite, { ...got, [table]: only(stored, wanted) });
    }
    if (this.#judge(requests, expected, got, breaksOwnersRules) && got.error === undefined) {
      const path = this.#subject.database.canRunOnMainThread(requests) ? "cheap" : "costly";
      if (got.value.some((rows) => rows > 0)) this.#count(`${path} write with rows`);
    }
    for (const followed of this.#followed) await this.#compareLive(followed, requests);
  }

  async query(request: Request): Promise<void> {
    const inOrder = (rows: string[]): string[] => (request.isOrdered ? rows : rows.sort());
    const plain = this.#plain.query(request);
    const expected: Outcome<unknown> =
      plain.error === undefined
        ? { value: { ...plain.value, rows: inOrder(plain.value.rows.map((cells) => this.#cellsText(cells))) } }
        : plain;
    const got = await outcomeOf(async () => {
      const lines = (await this.#subject.query(request)).trimEnd().split("\n");
      const { error, hint = "" } = JSON.parse(lines.at(-1) ?? "") as { error?: string; hint?: string };
      if (error !== undefined) throw new Error(`${error} ${hint}`);
      // The cells stay text, because parsing them would round integers and turn 2.0 into 2.
      const rows = lines.flatMap((line) => /^\{"row":\[\d+,(.*)\]\}$/s.exec(line)?.[1] ?? []);
      return { ...(JSON.parse(lines[0] ?? "") as object), rows: inOrder(rows) };
    });
    if (this.#judge([request], expected, got) && plain.error === undefined && plain.value.rows.length > 0)
      this.#count("query with rows");
  }

  /** Starts a live query, whose rows are compared now and after each transaction. */
  async follow(request: Request): Promise<void> {
    const follower = new Follower();
    const got = await outcomeOf(async () => {
      const lines = await this.#subject.follow(request, this.#following.signal);
      const read = async (): Promise<void> => {
        for await (const text of lines) follower.take(text);
      };
      read().catch((thrown: unknown) => (follower.error ??= errorText(thrown)));
      await soon(() => follower.changeId !== undefined || follower.error !== undefined);
      if (follower.error !== undefined) throw new Error(follower.error);
    });
    const { error } = this.#plain.query(request);
    if (!this.#judge([request], error === undefined ? { value: undefined } : { error }, got)) return;
    const followed = { request, follower, changes: 0 };
    this.#followed.push(followed);
    await this.#compareLive(followed, []);
  }

  async #compareLive(followed: Followed, after: readonly Request[]): Promise<void> {
    const { request, follower } = followed;
    const plain = this.#plain.query(request);
    // A follower has parsed its cells.
    const asFollowed = (cells: readonly SqlValue[]): string => JSON.stringify(JSON.parse(this.#cellsText(cells)));
    const expected = plain.error ?? plain.value.rows.map(asFollowed).sort();
    await soon(() => follower.error !== undefined || isDeepStrictEqual(follower.rows(), expected));
    const got = follower.error ?? follower.rows();
    if (!isDeepStrictEqual(got, expected))
      return this.#differ("a live query differs", [...after, request], expected, got);
    this.#count(follower.changes > followed.changes ? "live result changed" : "live result unchanged");
    followed.changes = follower.changes;
  }

  /** Counts the verdict, and returns whether both sides succeeded with the same result. */
  #judge(requests: readonly Request[], expected: Outcome<unknown>, got: Outcome<unknown>, isNotOwner = false): boolean {
    const refusals: [Refusal, string][] = requests.flatMap((request) => [...request.refusals]);
    if (isNotOwner) refusals.push(["owner", "must"]);
    const { error } = got;
    const listed = refusals.find(([kind]) => error !== undefined && REFUSALS[kind].test(error))?.[0];
    const required = refusals.find(([, certainty]) => certainty === "must")?.[0];

    let problem: string | undefined;
    if (expected.error !== undefined) problem = error === undefined ? "only SQLite fails" : undefined;
    else if (error !== undefined) problem = listed === undefined ? "only Patina fails" : undefined;
    else if (!isDeepStrictEqual(expected, got)) problem = "the results differ";
    else if (required !== undefined) problem = `it is not refused (${required})`;

    if (problem !== undefined) this.#differ(problem, requests, expected, got);
    else if (expected.error !== undefined) this.#count("same error");
    else if (listed !== undefined) this.#count(`refused: ${listed}`);
    else {
      this.#count("same");
      for (const rule of new Set(requests.flatMap(({ rules }) => [...rules]))) this.rulesAlike.add(rule);
      return true;
    }
    return false;
  }

  /** In Patina, a key keeps the spelling that its row or tombstone already has. SQLite's copy is changed to match. */
  #adoptKeySpellings(): void {
    if (!this.#plain.tables.includes(BLOB_KEYED)) return;
    const respell = this.#plain.db.prepare(
      `UPDATE ${BLOB_KEYED} SET id = :id WHERE id = :id AND typeof(id) <> typeof(:id)`,
    );
    for (const [id = null] of this.#rowsOf(BLOB_KEYED)) {
      if (this.#spellings.has(id) && respell.run({ id }).changes > 0) this.#count("key kept its spelling");
      if (typeof id === "number" || typeof id === "bigint") this.#spellings.add(id);
    }
  }

  #rowsOf(table: string): Rows {
    return this.#subject.database.read(`SELECT * FROM ${quoteName(table)}`);
  }

  #cellsText(cells: readonly SqlValue[]): string {
    return this.#subject.showsReals ? typedCellsText(cells) : JSON.stringify(cells.map(valueToJson));
  }

  #differ(problem: string, requests: readonly Request[], sqlite: unknown, patina: unknown): void {
    const show = (value: unknown): string => inspect(value, { depth: 4, breakLength: Infinity });
    const statements = requests.map(({ sql, json }) => `  ${sql}  ${json}\n`).join("");
    this.differences.push(`${problem}\n${statements}  SQLite: ${show(sqlite)}\n  Patina: ${show(patina)}`);
    this.#count("different");
  }

  #count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }
}

async function outcomeOf<T>(work: () => Promise<T>): Promise<Outcome<T>> {
  return work().then(
    (value) => ({ value }),
    (thrown: unknown) => ({ error: errorText(thrown) }),
  );
}

/** Waits until the condition holds, or gives up without an error, so that the caller can say what is wrong. */
async function soon(condition: () => boolean): Promise<void> {
  await vi.waitUntil(condition, { timeout: 20_000, interval: 1 }).catch(() => undefined);
}

/** The rows as sorted texts, which differ if a value's type does. */
function exactly(rows: Rows): string[] {
  const textOf = (value: SqlValue): string => {
    if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
    return typeof value === "string" ? JSON.stringify(value) : inspect(value);
  };
  return rows.map((cells) => cells.map(textOf).join()).sort();
}

/** Whether a transaction changed another worker's row, or gave another worker a row that was not this worker's. */
function isForbidden(before: Rows, after: Rows, worker: string): boolean {
  const ownerOf = (row: Rows[number] | undefined): SqlValue => row?.[OWNED.ownerAt] ?? null;
  const isForeign = (row: Rows[number] | undefined): boolean => ownerOf(row) !== null && ownerOf(row) !== worker;
  return [...before, ...after].some(([id]) => {
    const [old, now] = [before, after].map((rows) => rows.find((row) => row[0] === id));
    return !isDeepStrictEqual(old, now) && ownerOf(old) !== worker && (isForeign(old) || isForeign(now));
  });
}
