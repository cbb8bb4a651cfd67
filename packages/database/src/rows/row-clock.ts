/**
 * Defines a row's clock: the five internal columns that record its last change. When two states of a row compete, the
 * greater `epoch` (the number of changes of owner) wins, and then the later `hlc` (hybrid logical clock time). `origin`
 * and `version` name the writer and its transaction, and `hash` covers the whole row.
 */
import type { Hlc, SqlValue } from "@patina/base";

/** A row's timestamp as the file stores it. `origin` is the writer's index in `_patina_origins`. */
export interface Clock {
  readonly epoch: number;
  readonly hlc: Hlc;
  readonly origin: number;
  readonly version: number;
}

export interface HashedClock extends Clock {
  readonly hash: bigint;
}

/** A placeholder clock for a row that has been written, and gets its timestamp later in the same transaction. */
export const UNSTAMPED: HashedClock = { epoch: 0, hlc: 0n, origin: 0, version: 0, hash: 0n };

/**
 * Reads the five clock columns that begin at index `at`. Returns undefined if the hash is not set, as after a plain
 * INSERT.
 */
export function clockOf(row: readonly SqlValue[], at: number): HashedClock | undefined {
  const hash = row[at + 4];
  if (typeof hash !== "bigint") return undefined;
  return {
    epoch: Number(row[at]),
    hlc: row[at + 1] as bigint,
    origin: Number(row[at + 2]),
    version: Number(row[at + 3]),
    hash,
  };
}
