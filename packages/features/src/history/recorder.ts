/** Writes changed machines to the journal, shortly after their transaction and in small steps. A failing journal never stops the agent. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { AppError, type ChangedRow, hlcToMs, messageOf, type SqlValue, valueToJson, witnessedMsOf } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { decodeKey, encodeKey, quoteName, SCHEMAS_TABLE_NAME } from "@patina/store";
import { systemNow } from "@patina/system";
import { WORKER_COLUMN } from "@patina/endpoints";
import { HistoryJournal, type RowName, type Sighting } from "./journal.js";

export interface RecorderOptions {
  readonly keepMs: number;
  readonly changesMax: number;
  readonly addressColumn: string;
}

type Row = Pick<ChangedRow, "table" | "key">;

/** A state that lasts for less may be missed. */
const GATHER_MS = 50;
const PRUNE_EVERY_MS = 5000;
const RETRY_AFTER_MS = 30_000;
const ROWS_PER_STEP = 200;
/** With more waiting rows, the recorder notes a gap and compares all rows instead. */
const QUEUED_MAX = 100_000;

export class Recorder {
  readonly #daemon: Daemon;
  readonly #options: RecorderOptions;
  readonly #path: string;
  #journal: HistoryJournal | undefined;
  #queue: Row[] = [];
  /** Goes through all rows, for changes that the journal has missed. */
  #scan: Generator<Row[], void, void> | undefined;
  #failure: string | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isIdle = false;

  constructor(daemon: Daemon, options: RecorderOptions) {
    this.#daemon = daemon;
    this.#options = options;
    this.#path = join(daemon.config.node_dir, "history.db");
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onChanged(event.rows);
    });
    this.#step();
  }

  /** Throws `not-ready` while the journal may lack changes. */
  get journal(): HistoryJournal {
    if (this.#journal !== undefined && this.#scan === undefined && this.#daemon.hasSynced) return this.#journal;
    throw new AppError("not-ready", `this agent's history ${this.#failure ?? "is catching up"}`, {
      hint: "Try again, or ask another agent.",
    });
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#closeJournal();
  }

  #onChanged(rows: readonly ChangedRow[]): void {
    if (this.#journal === undefined) return;
    for (const row of rows) {
      if (row.table === SCHEMAS_TABLE_NAME) this.#scan = this.#allRows(this.#journal);
      else if (row.app !== undefined || row.appBefore !== undefined) this.#queue.push(row);
    }
    if (this.#queue.length > QUEUED_MAX) this.#closeJournal();
    if (this.#isIdle) this.#later(GATHER_MS);
  }

  #step(): void {
    const nowMs = Math.floor(witnessedMsOf(systemNow()));
    try {
      if (this.#journal === undefined)
        this.#scan = this.#allRows((this.#journal = new HistoryJournal(this.#path, nowMs)));
      const scanned = this.#scan?.next();
      if (scanned?.done === true) this.#scan = undefined;
      const { store } = this.#daemon;
      const columns = new Map(store.apps.tables().map((table) => [table, store.columns(table)]));
      const rows = [...this.#queue.splice(0, ROWS_PER_STEP), ...(scanned?.value ?? [])];
      this.#journal.record(rows.map((row) => this.#look(row, columns.get(row.table) ?? [], nowMs)));
      const isPruning = this.#journal.prune(nowMs, this.#options.keepMs, this.#options.changesMax);
      this.#failure = undefined;
      this.#later(isPruning || this.#scan !== undefined || this.#queue.length > 0 ? 0 : PRUNE_EVERY_MS);
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  #fail(thrown: unknown): void {
    const isFirst = this.#failure === undefined;
    this.#failure = `cannot be written: ${messageOf(thrown)}`;
    this.#daemon.log.warn({ err: thrown }, "cannot write history.db; a damaged file is replaced by an empty one");
    try {
      this.#closeJournal();
      const isDamaged = /^SQLITE_(CORRUPT|NOTADB)/.test((thrown as { code?: string }).code ?? "");
      if (isDamaged) for (const end of ["", "-wal", "-shm"]) rmSync(this.#path + end, { force: true });
    } catch {
      // The next attempt meets the same fault, and logs it.
    }
    this.#later(isFirst ? GATHER_MS : RETRY_AFTER_MS);
  }

  #closeJournal(): void {
    const journal = this.#journal;
    this.#journal = undefined;
    this.#queue = [];
    journal?.close();
  }

  #later(afterMs: number): void {
    clearTimeout(this.#timer);
    this.#isIdle = afterMs === PRUNE_EVERY_MS;
    this.#timer = setTimeout(() => this.#step(), afterMs).unref();
  }

  #look({ table, key }: Row, columns: readonly string[], nowMs: number): Sighting {
    const { store } = this.#daemon;
    const name = { table, key: encodeKey(key), id: key.map(textOf).join("/") };
    const [appColumn, keyColumns] = [store.apps.column(table), store.apps.key(table)];
    if (appColumn === undefined || keyColumns.length !== key.length) return { ...name, atMs: nowMs, row: undefined };
    const stamp = store.apps.stamp(table, key);
    const sql = `SELECT * FROM ${quoteName(table)} WHERE ${keyColumns.map((column) => `${quoteName(column)} = ?`).join(" AND ")}`;
    const [values] = store.read(sql, key);
    const cell = (column = ""): string => textOf(values?.[columns.indexOf(column)]);
    const row = values && {
      app: cell(appColumn),
      state: cell("state"),
      worker: cell(store.apps.worker(table, WORKER_COLUMN)),
      address: cell(this.#options.addressColumn),
    };
    return { ...name, atMs: stamp === undefined ? nowMs : hlcToMs(stamp), row };
  }

  /** The journal's rows, which may be gone, and then the store's, which may be new. */
  *#allRows(journal: HistoryJournal): Generator<Row[], void, void> {
    for (let page: RowName[] = []; (page = journal.rowsAfter(page.at(-1), ROWS_PER_STEP)).length > 0;) {
      yield page.map(({ table, key }) => ({ table, key: decodeKey(key, key.length) }));
    }
    const { store } = this.#daemon;
    for (const table of store.apps.tables()) {
      const key = store.apps.key(table).map(quoteName).join(", ");
      const after = (last: readonly SqlValue[] = []): SqlValue[][] => {
        const where = last.length === 0 ? "" : `WHERE (${key}) > (${last.map(() => "?").join(", ")})`;
        return store.read(
          `SELECT ${key} FROM ${quoteName(table)} ${where} ORDER BY ${key} LIMIT ${ROWS_PER_STEP}`,
          last,
        );
      };
      for (let page = after(); page.length > 0; page = after(page.at(-1)))
        yield page.map((values) => ({ table, key: values }));
    }
  }
}

function textOf(value: SqlValue | undefined): string {
  return value instanceof Uint8Array ? Buffer.from(value).toString("hex") : String(valueToJson(value ?? null) ?? "");
}
