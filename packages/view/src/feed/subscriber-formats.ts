/**
 * This agent pushes apps to a subscribing agent in two formats: whole rows, and short records with only some columns.
 * The subscriber's first requests determine them. For example, a worker in iad sends `without: "iad"`, because it has
 * that region in its own replica, and then the `columns` that its endpoint lists need.
 */
import type { Columns } from "../wire/parts.js";
import type { AppFormat } from "./source.js";

export class SubscriberFormats {
  #withoutRegion: string | undefined;
  #onlyRegion: string | undefined;
  #columns: Columns | undefined;
  #cachedRecords: AppFormat | undefined;
  #cachedRows: AppFormat | undefined;

  /** A subscriber of 0.2.0 sends no `columns` request. It accepts only whole states, each in one line. */
  get isLegacy(): boolean {
    return this.#columns === undefined;
  }

  get shortRecords(): AppFormat {
    this.#cachedRecords ??= this.#build(this.#columns);
    return this.#cachedRecords;
  }

  get wholeRows(): AppFormat {
    this.#cachedRows ??= this.#build();
    return this.#cachedRows;
  }

  /** With `only`, a worker whose replica is stale requests just its own region. */
  apply(request: { columns: readonly string[] } | { only: string } | { without: string }): void {
    if ("columns" in request) this.#columns = new Set(request.columns);
    else if ("only" in request) this.#onlyRegion = request.only;
    else this.#withoutRegion = request.without;
    this.#cachedRecords = undefined;
    this.#cachedRows = undefined;
  }

  #build(columns?: Columns): AppFormat {
    const without = this.#withoutRegion;
    const only = this.#onlyRegion;
    const { isLegacy } = this;
    // Subscribers whose formats have the same key share the serialised messages.
    const key = JSON.stringify([without, only, isLegacy, columns && [...columns]]);
    return { key, without, only, columns, isLegacy };
  }
}
