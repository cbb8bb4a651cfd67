/**
 * When a client runs one SQL query in several regions, each region responds with a stream of JSON events. This file
 * merges those streams into one. It adds the region as the first column, and numbers the rows anew:
 * `{"row":[1,["web"]]}` from `fra` may become `{"row":[7,["fra","web"]]}`.
 */
import { AppError, messageOf } from "@patina/base";
import { errorOf } from "@patina/api";

export type QueryEvent = Record<string, unknown>;

export type QueryEvents = AsyncGenerator<QueryEvent, void, void>;

/** Merges the rows of all regions. The columns of the first region apply to all. */
export class RowMerger {
  readonly #write: (event: unknown) => Promise<void>;
  readonly #rowsByRegion = new Map<string, number>();
  /** The first region's column names as JSON. Undefined until a region has sent them. */
  #columns: string | undefined;
  #rows = 0;

  constructor(write: (event: unknown) => Promise<void>) {
    this.#write = write;
  }

  forwardedCount(region: string): number {
    return this.#rowsByRegion.get(region) ?? 0;
  }

  /** Forwards a region's rows. Throws if the region reports an error, has different columns, or breaks off. */
  async forward(region: string, events: QueryEvents): Promise<void> {
    let isWhole = false;
    for await (const event of events) {
      // A response consists of the columns, then one `[rowNumber, values]` per row, and finally `eoq` (end of query).
      const { columns, row, eoq } = throwIfError(event);
      if (columns !== undefined) await this.#onColumns(columns as readonly string[]);
      if (row !== undefined) await this.#onRow(region, (row as readonly [number, readonly unknown[]])[1]);
      isWhole ||= eoq !== undefined;
    }
    if (!isWhole) throw new AppError("agent-unreachable", "its answer was cut off");
  }

  async #onColumns(columns: readonly string[]): Promise<void> {
    const text = JSON.stringify(columns);
    if (this.#columns === undefined) {
      this.#columns = text;
      await this.#write({ columns: ["region", ...columns] });
    } else if (this.#columns !== text) throw new AppError("schema-conflict", `its columns are ${columns.join(", ")}`);
  }

  async #onRow(region: string, values: readonly unknown[]): Promise<void> {
    this.#rowsByRegion.set(region, this.forwardedCount(region) + 1);
    await this.#write({ row: [++this.#rows, [region, ...values]] });
  }
}

/** Returns the event, or throws if it reports an error. */
export function throwIfError(event: QueryEvent): QueryEvent {
  const { error, ...more } = event;
  if (error !== undefined) throw errorOf({ ...more, detail: error }, messageOf(error));
  return event;
}
