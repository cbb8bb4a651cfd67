/**
 * Reads and writes the rows of the `machines` table that belong to one of the registrar's sources, such as Docker.
 * These rows are recognised by the prefix of their ids, and no other row is touched. The prefix is `WORKER/SOURCE/`, or
 * for Kubernetes pods, which have no worker, `k8s/CLUSTER/` or `k8s/CLUSTER/NAMESPACE/`.
 */
import type { PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { FAILING_TAG, NO_WORKER, rowPrefix } from "@patina/endpoints";
import { isRefusal } from "./refusal.ts";
import { type Change, planChanges, type Row, type StoredRows } from "./row-changes.ts";
import type { Say } from "./say.ts";

/**
 * The values of `tags` that contain no tag from a user. Dropping them in a table without that column needs no warning.
 */
const AUTOMATIC_TAGS = ["", JSON.stringify([FAILING_TAG])];
/** Changes are written in batches of this size. A rejected batch is retried row by row. */
const ROWS_PER_TRANSACTION = 100;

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

  /** Describes these rows in log lines, such as `iad-1/docker/*`. */
  get pattern(): string {
    return `${this.#prefix}*`;
  }

  idOf(service: string): string {
    return this.#prefix + service;
  }

  /**
   * Reads the rows, except those written by another host with this worker's name (a namesake). Those rows are never
   * deleted, but are overwritten if the same service runs here.
   */
  async read(): Promise<{ columns: string[]; rows: StoredRows }> {
    const sql = "SELECT * FROM machines WHERE worker = ? AND instr(id, ?) = 1";
    const { columns, rows } = await this.#client.query([sql, [this.#worker, this.#prefix]]);
    const mayHaveNamesake = rows.length > 0 && this.#worker !== NO_WORKER;
    const namesakeRowIds = new Set(mayHaveNamesake ? (await this.#client.call(API.listNamesakeMachines)).ids : []);
    const objects = rows
      .map((cells) => Object.fromEntries(columns.map((name, at) => [name, cells[at]])))
      .filter((row) => !namesakeRowIds.has(String(row["id"])));
    return { columns, rows: new Map(objects.map((row) => [String(row["id"]).slice(this.#prefix.length), row])) };
  }

  /**
   * Makes the rows match `wanted`, in three steps:
   *
   * - It stops, deletes or corrects the rows that would send clients to a wrong address.
   * - It awaits `onNoneStale`, in which the caller can safely renew its lease.
   * - It writes the remaining changes, such as new machines.
   *
   * A rejected row is returned as a problem, and does not hold up the others. Throws if the agent is unavailable.
   */
  async write(wanted: ReadonlyMap<string, Row>, say: Say, onNoneStale?: () => Promise<void>): Promise<string[]> {
    const { columns, rows } = await this.read();
    await this.#guard?.(columns);
    const { staleRowChanges, otherChanges } = planChanges(wanted, rows, columns);
    const problems = await this.#writeInBatches(staleRowChanges, ROWS_PER_TRANSACTION, say);
    await onNoneStale?.();
    problems.push(...(await this.#writeInBatches(otherChanges, ROWS_PER_TRANSACTION, say)));
    if (!columns.includes("tags") && [...wanted.values()].some(({ tags }) => !AUTOMATIC_TAGS.includes(tags)))
      problems.push("tags are left out, because machines has no such column: see ops/guide/use/register.md");
    return [...problems, ...(await this.#takenByWorkers())];
  }

  /** Reports pod rows that someone has assigned to a worker, because the registrar can no longer update them. */
  async #takenByWorkers(): Promise<string[]> {
    if (this.#worker !== NO_WORKER) return [];
    const sql = "SELECT id, worker FROM machines WHERE worker > '' AND id >= ? AND id < ? LIMIT 3";
    // "0" is the character after "/", so this range covers exactly the ids with the prefix.
    const { rows } = await this.#client.query([sql, [this.#prefix, this.#prefix.replace(/\/$/, "0")]]);
    return rows.map(
      ([id, worker]) =>
        `${String(id)} belongs to the worker ${String(worker)}, and no longer follows its pod: delete it there`,
    );
  }

  /** Writes the changes, and returns a problem for each row that the agent rejects. */
  async #writeInBatches(changes: readonly Change[], size: number, say: Say): Promise<string[]> {
    const problems: string[] = [];
    for (let at = 0; at < changes.length; at += size) {
      const batch = changes.slice(at, at + size);
      try {
        const { results } = await this.#client.transact(
          batch.map(({ id, sql, values }) => [sql, [this.idOf(id), this.#worker, ...values]]),
        );
        // The results are in the order of the batch. A statement changes nothing if its row belongs to another worker.
        for (const [nth, { id, logText }] of batch.entries())
          if (results[nth]?.rows_affected !== 0) say(`${this.idOf(id)}: ${logText}`);
      } catch (thrown) {
        if (!isRefusal(thrown)) throw thrown;
        const { code, message } = asAppError(thrown);
        if (batch.length > 1) problems.push(...(await this.#writeInBatches(batch, 1, say)));
        else problems.push(...batch.map(({ id }) => `${this.idOf(id)} is refused: ${code}: ${message}`));
      }
    }
    return problems;
  }
}
