/** The rows that one source of one worker has registered. Their ids begin with `WORKER/SOURCE/`, or without a worker with `k8s/CLUSTER/` or `k8s/CLUSTER/NAMESPACE/`. No other row is touched. */
import type { PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { FAILING_TAG, NO_WORKER, rowPrefix } from "@patina/endpoints";
import { isRefusal } from "./refusal.js";
import type { Say } from "./say.js";

export type Row = Readonly<Record<"app" | "state" | "address" | "tags" | "meta", string>>;
/** By the id without its prefix. */
export type StoredRows = ReadonlyMap<string, Readonly<Record<string, unknown>>>;

/** A schema from the first release lacks these columns. */
const OPTIONAL = ["tags", "meta"];
/** A table without the column loses nothing that a user has written. */
const UNASKED_TAGS = ["", JSON.stringify([FAILING_TAG])];
/** More changes take further transactions. One that is refused is repeated row by row. */
const ROWS_PER_TRANSACTION = 100;
const DELETE = "DELETE FROM machines WHERE id = ? AND worker = ?";

interface Change {
  readonly id: string;
  /** For the log. */
  readonly done: string;
  /** Its parameters are the row's id, the worker, and `values`. */
  readonly sql: string;
  readonly values: readonly string[];
}

/** Throws to prevent a write. It runs after the rows are read, so it sees every row that the write could delete. */
type Guard = (columns: readonly string[]) => Promise<void>;

export class OwnRows {
  readonly #client: PatinaClient;
  readonly #worker: string;
  readonly #prefix: string;
  readonly #guard: Guard | undefined;

  constructor(client: PatinaClient, worker: string, source: string, guard?: Guard) {
    this.#guard = guard;
    this.#client = client;
    this.#worker = worker;
    this.#prefix = rowPrefix(worker, source);
  }

  /** For the log. */
  get pattern(): string {
    return `${this.#prefix}*`;
  }

  idOf(service: string): string {
    return this.#prefix + service;
  }

  /** Leaves out the rows of another host with this worker's name. So they are written again if their services run here, and never deleted. */
  async read(): Promise<{ columns: string[]; rows: StoredRows }> {
    const sql = "SELECT * FROM machines WHERE worker = ? AND instr(id, ?) = 1";
    const { columns, rows } = await this.#client.query([sql, [this.#worker, this.#prefix]]);
    const mayShare = rows.length > 0 && this.#worker !== NO_WORKER;
    const foreign = new Set(mayShare ? (await this.#client.call(API.listNamesakeMachines)).ids : []);
    const objects = rows
      .map((cells) => Object.fromEntries(columns.map((name, at) => [name, cells[at]])))
      .filter((row) => !foreign.has(String(row["id"])));
    return { columns, rows: new Map(objects.map((row) => [String(row["id"]).slice(this.#prefix.length), row])) };
  }

  /**
   * Writes what differs, and deletes the other rows. It awaits `onNoneStale` as soon as no started row misleads a client, and before it
   * writes any other. A refused row holds up no other: it is returned as a problem. Throws if the agent is unavailable.
   */
  async write(wanted: ReadonlyMap<string, Row>, say: Say, onNoneStale?: () => Promise<void>): Promise<string[]> {
    const { columns, rows } = await this.read();
    await this.#guard?.(columns);
    const [ending, moving, others]: [Change[], Change[], Change[]] = [[], [], []];
    for (const [id, row] of wanted) {
      const stored = rows.get(id);
      const cells = Object.entries(row).filter(([name]) => columns.includes(name) || !OPTIONAL.includes(name));
      if (cells.every(([name, value]) => stored?.[name] === value)) continue;
      const change = { id, done: `${row.app} is ${row.state} ${row.address}`, ...upsertOf(cells) };
      if (stored?.["state"] !== "started") others.push(change);
      else if (row.state !== "started") ending.push(change);
      else (stored["address"] === row.address && stored["app"] === row.app ? others : moving).push(change);
    }
    for (const id of rows.keys()) if (!wanted.has(id)) ending.push({ id, done: "removed", sql: DELETE, values: [] });
    const problems = await this.#inBatches([...ending, ...moving], ROWS_PER_TRANSACTION, say);
    await onNoneStale?.();
    problems.push(...(await this.#inBatches(others, ROWS_PER_TRANSACTION, say)));
    if (!columns.includes("tags") && [...wanted.values()].some(({ tags }) => !UNASKED_TAGS.includes(tags)))
      problems.push("tags are left out, because machines has no such column: see ops/guide/use/register.md");
    return [...problems, ...(await this.#takenByWorkers())];
  }

  /** A pod's row that was handed to a worker no longer follows its pod. */
  async #takenByWorkers(): Promise<string[]> {
    if (this.#worker !== NO_WORKER) return [];
    const sql = "SELECT id, worker FROM machines WHERE worker > '' AND id >= ? AND id < ? LIMIT 3";
    const { rows } = await this.#client.query([sql, [this.#prefix, this.#prefix.replace(/\/$/, "0")]]);
    return rows.map(
      ([id, worker]) =>
        `${String(id)} belongs to the worker ${String(worker)}, and no longer follows its pod: delete it there`,
    );
  }

  /** Returns the problems. */
  async #inBatches(changes: readonly Change[], size: number, say: Say): Promise<string[]> {
    const problems: string[] = [];
    for (let at = 0; at < changes.length; at += size) {
      const batch = changes.slice(at, at + size);
      try {
        const { results } = await this.#client.transact(
          batch.map(({ id, sql, values }) => [sql, [this.idOf(id), this.#worker, ...values]]),
        );
        for (const [nth, { id, done }] of batch.entries())
          if (results[nth]?.rows_affected !== 0) say(`${this.idOf(id)}: ${done}`);
      } catch (thrown) {
        if (!isRefusal(thrown)) throw thrown;
        const { code, message } = asAppError(thrown);
        if (batch.length > 1) problems.push(...(await this.#inBatches(batch, 1, say)));
        else problems.push(...batch.map(({ id }) => `${this.idOf(id)} is refused: ${code}: ${message}`));
      }
    }
    return problems;
  }
}

function upsertOf(cells: readonly (readonly [string, string])[]): Pick<Change, "sql" | "values"> {
  const names = cells.map(([name]) => name);
  const sql = `INSERT INTO machines (id, worker, ${names.join()}) VALUES (?, ?${", ?".repeat(names.length)})
    ON CONFLICT (id) DO UPDATE SET ${names.map((name) => `${name} = excluded.${name}`).join()} WHERE worker = excluded.worker`;
  return { sql, values: cells.map(([, value]) => value) };
}
