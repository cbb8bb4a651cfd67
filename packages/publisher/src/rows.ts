/**
 * Holds the rows that the global index should have for one region, one row per app. Each row belongs to a part, chosen
 * by a hash of the app's name, and each part has a running checksum. The publisher's audit compares these checksums
 * with a router's, and reads only the parts that differ.
 */
import { type Hlc, partOf, PartSums } from "@patina/base";

/** An app is `serving` in a region if one of its machines there is started, and is otherwise on `standby`. */
export type PlacementClass = "serving" | "standby";

export interface Row {
  readonly app: string;
  /** The row's part, which is cached because an audit filters all rows by it. */
  readonly part: number;
  /** The published class. Change it with `Rows.setClass`. */
  class: PlacementClass;
  /**
   * The row's timestamp. It increases with every published change, so that a delayed message cannot undo a later one.
   */
  highWater: Hlc;
  /** False if the app has disappeared from the region, and its row is waiting to be withdrawn. */
  isObserved: boolean;
}

export class Rows {
  /** Increases with each restore of the region. It enters the checksums, so rows from before a restore do not match. */
  readonly #generation: number;
  readonly #rows = new Map<string, Row>();
  readonly #sums = new PartSums();

  constructor(generation: number) {
    this.#generation = generation;
  }

  get size(): number {
    return this.#rows.size;
  }

  get(app: string): Row | undefined {
    return this.#rows.get(app);
  }

  has(app: string): boolean {
    return this.#rows.has(app);
  }

  keys(): Iterable<string> {
    return this.#rows.keys();
  }

  values(): Iterable<Row> {
    return this.#rows.values();
  }

  /** The checksums of the rows when they are divided into `count` parts. */
  sums(count: number): number[] {
    return this.#sums.checksumsForParts(count);
  }

  add(app: string, cls: PlacementClass, highWater: Hlc, isObserved: boolean): Row {
    const row = { app, part: partOf(app), class: cls, highWater, isObserved };
    this.#rows.set(app, row);
    this.#updateChecksum(row, 1);
    return row;
  }

  setClass(row: Row, cls: PlacementClass): void {
    this.#updateChecksum(row, -1);
    row.class = cls;
    this.#updateChecksum(row, 1);
  }

  delete(row: Row): void {
    this.#rows.delete(row.app);
    this.#updateChecksum(row, -1);
  }

  #updateChecksum({ app, class: cls }: Row, sign: 1 | -1): void {
    this.#sums.add(app, { class: cls, generation: this.#generation }, sign);
  }
}
