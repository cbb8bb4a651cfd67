/**
 * Sends a query's result to a PostgreSQL client. Rows arrive from the query process as batches of JSON lines, and are
 * encoded here as protocol messages, in text or binary format. A client may fetch the rows in several parts, so
 * `Result` buffers those that it has not sent yet.
 */
import { wireTypeOf, type ColumnType } from "../column-types.ts";
import type { Rows } from "../ports.ts";
import { int16, int32, message, text, type Wire } from "./messages.ts";

export interface Column {
  readonly name: string;
  readonly type: ColumnType;
}

/**
 * Whether the value at this position is binary. A single format applies to all values, and an empty list means text.
 */
export function isBinary(formats: readonly number[], at: number): boolean {
  return formats[formats.length === 1 ? 0 : at] === 1;
}

export function columnsOf({ columns, types }: Rows): Column[] {
  return columns.map((name, i) => ({ name, type: wireTypeOf(types?.[i] ?? "text") }));
}

/** Builds a RowDescription message, or NoData for a command that returns no rows. */
export function description(columns: readonly Column[] | undefined, formats: readonly number[]): Buffer {
  if (columns === undefined) return message("n");
  const fields = columns.flatMap(({ name, type: { oid, size } }, i) => {
    // The fields are the name, the source table and column (none), the type's id, size and modifier (none), and the
    // format.
    return [text(name), int32(0), int16(0), int32(oid), int16(size), int32(-1), int16(Number(isBinary(formats, i)))];
  });
  return message("T", int16(columns.length), ...fields);
}

export class Result {
  readonly columns: readonly Column[];
  readonly #batches: Rows["batches"];
  /** The batches that have been read but not sent yet, with one JSON line for each row. */
  readonly #ahead: string[][] = [];

  constructor(rows: Rows) {
    this.columns = columnsOf(rows);
    this.#batches = rows.batches;
  }

  /** Buffers whole batches until `bytesMax` is reached. If all rows fit, this frees the query process early. */
  async readAhead(bytesMax: number): Promise<void> {
    for (let bytes = 0; bytes < bytesMax;) {
      const batch = await this.#batches.next();
      if (batch.done === true) return;
      bytes += batch.value.length;
      this.#ahead.push(batch.value.trimEnd().split("\n"));
    }
  }

  /** Sends up to `rowsMax` rows, followed by CommandComplete, or by PortalSuspended if there may be more. */
  async send(wire: Wire, formats: readonly number[], rowsMax: number): Promise<void> {
    for (let sent = 0; sent < rowsMax;) {
      if (this.#ahead.length === 0) await this.readAhead(1); // A limit of one byte reads a single batch.
      const [batch] = this.#ahead;
      if (batch === undefined) return wire.send(message("C", text(`SELECT ${sent}`)));
      const lines = batch.splice(0, rowsMax - sent);
      if (batch.length === 0) this.#ahead.shift();
      sent += lines.length;
      await wire.send(...lines.map((line) => this.#row(JSON.parse(line) as (string | null)[], formats)));
    }
    return wire.send(message("s"));
  }

  async close(): Promise<void> {
    await this.#batches.return();
  }

  #row(cells: readonly (string | null)[], formats: readonly number[]): Buffer {
    const fields = this.columns.flatMap(({ type }, i) => {
      const cell = cells[i] ?? null;
      // A length of -1 means NULL.
      if (cell === null) return [int32(-1)];
      const bytes = isBinary(formats, i) ? type.binary(cell) : Buffer.from(cell);
      return [int32(bytes.length), bytes];
    });
    return message("D", int16(this.columns.length), ...fields);
  }
}
