/**
 * A queue of the primary keys of changed rows, which live queries (SQL subscriptions) use to update their results. A
 * key is queued only once, however often its row changes. If a table has too many queued keys, it _overflows_: its keys
 * are dropped, and the queries that read the table have to run again in full.
 */
import { assert, type SqlValue } from "@patina/base";
import { keyText } from "./value-text.ts";

/** Keys of a table whose rows may have changed. */
export interface TableKeys {
  readonly table: string;
  readonly keys: readonly (readonly SqlValue[])[];
}

type Keys = Map<string, readonly SqlValue[]>;

export class ChangedKeys {
  readonly #keysMax: number;
  readonly #tables = new Map<string, Keys>();
  readonly #overflown = new Set<string>();

  /** `keysMax` applies to each table. */
  constructor(keysMax: number) {
    assert(keysMax > 0, "keysMax must be positive");
    this.#keysMax = keysMax;
  }

  get isEmpty(): boolean {
    return this.#tables.size === 0 && this.#overflown.size === 0;
  }

  add(table: string, key: readonly SqlValue[]): void {
    if (this.#overflown.has(table)) return;
    let keys = this.#tables.get(table);
    if (keys === undefined) this.#tables.set(table, (keys = new Map<string, readonly SqlValue[]>()));
    keys.set(keyText(key), key);
    if (keys.size <= this.#keysMax) return;
    this.#tables.delete(table);
    this.#overflown.add(table);
  }

  /** Removes and returns up to `max` keys, table by table. Within a table, the oldest keys come first. */
  take(max: number): TableKeys[] {
    const taken: TableKeys[] = [];
    let remaining = max;
    for (const [table, keys] of this.#tables) {
      const tableKeys: (readonly SqlValue[])[] = [];
      for (const [text, key] of keys) {
        if (tableKeys.length === remaining) break;
        tableKeys.push(key);
        keys.delete(text);
      }
      if (keys.size === 0) this.#tables.delete(table);
      taken.push({ table, keys: tableKeys });
      remaining -= tableKeys.length;
      if (remaining === 0) break;
    }
    return taken;
  }

  /** Returns the tables that were over the limit, and resets them. */
  takeOverflown(): string[] {
    const tables = [...this.#overflown];
    this.#overflown.clear();
    return tables;
  }

  clear(): void {
    this.#tables.clear();
    this.#overflown.clear();
  }
}
