/** The rows that one source of one worker has registered. Their ids begin with `WORKER/SOURCE/`, and no other row is touched. */
import type { PatinaClient } from "@patina/api/client";
import { asAppError, ERRORS } from "@patina/base";
import type { SourceName } from "./listing.js";

export type Row = Readonly<Record<"app" | "state" | "address" | "tags" | "meta", string>>;
/** By the id without its prefix. */
export type StoredRows = ReadonlyMap<string, Readonly<Record<string, unknown>>>;

/** Regions of the first release lack these columns. */
const OPTIONAL = ["tags", "meta"];

export class OwnRows {
  readonly #client: PatinaClient;
  readonly #worker: string;
  readonly #prefix: string;

  constructor(client: PatinaClient, worker: string, source: SourceName) {
    this.#client = client;
    this.#worker = worker;
    this.#prefix = `${worker}/${source}/`;
  }

  idOf(service: string): string {
    return this.#prefix + service;
  }

  async read(): Promise<{ columns: string[]; rows: StoredRows }> {
    const sql = "SELECT * FROM machines WHERE worker = ? AND instr(id, ?) = 1";
    const { columns, rows } = await this.#client.query([sql, [this.#worker, this.#prefix]]);
    const objects = rows.map((cells) => Object.fromEntries(columns.map((name, at) => [name, cells[at]])));
    return { columns, rows: new Map(objects.map((row) => [String(row["id"]).slice(this.#prefix.length), row])) };
  }

  /**
   * Writes what differs, and deletes the other rows. A refused row holds up no other: it is returned as a problem.
   * Throws if the agent is unavailable.
   */
  async write(wanted: ReadonlyMap<string, Row>, say: (text: string) => void): Promise<string[]> {
    const { columns, rows } = await this.read();
    const problems: string[] = [];
    const run = async (id: string, done: string, sql: string, values: readonly string[] = []): Promise<void> => {
      try {
        const { results } = await this.#client.transact([[sql, [this.#prefix + id, this.#worker, ...values]]]);
        if (results[0]?.rows_affected !== 0) say(`${this.#prefix}${id}: ${done}`);
      } catch (thrown) {
        const { code, message } = asAppError(thrown);
        if (ERRORS[code].http >= 429) throw thrown;
        problems.push(`${this.#prefix}${id} is refused: ${code}: ${message}`);
      }
    };
    for (const [id, row] of wanted) {
      const cells = Object.entries(row).filter(([name]) => columns.includes(name) || !OPTIONAL.includes(name));
      if (row.tags !== "" && !columns.includes("tags"))
        problems.push("tags are left out, because machines has no such column: see ops/guide/register.md");
      if (cells.every(([name, value]) => rows.get(id)?.[name] === value)) continue;
      const names = cells.map(([name]) => name);
      const sql = `INSERT INTO machines (id, worker, ${names.join()}) VALUES (?, ?${", ?".repeat(names.length)})
        ON CONFLICT (id) DO UPDATE SET ${names.map((name) => `${name} = excluded.${name}`).join()} WHERE worker = excluded.worker`;
      await run(
        id,
        `${row.app} is ${row.state} ${row.address}`,
        sql,
        cells.map(([, value]) => value),
      );
    }
    for (const id of rows.keys())
      if (!wanted.has(id)) await run(id, "removed", "DELETE FROM machines WHERE id = ? AND worker = ?");
    return problems;
  }
}
