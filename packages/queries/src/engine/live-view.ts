/**
 * What a joining client gets to see of a live query (a SQL subscription). A new client takes the columns and the
 * current rows. A client that reconnects names the id of the last change that it received, and takes the later changes
 * from the journal, which stores each query's recent changes.
 */
import { AppError, must } from "@patina/base";
import type { Journal } from "./journal.ts";
import type { LiveQuery } from "./live-query.ts";
import type { LiveRow } from "./live-rows.ts";

/** The state of a query between two changes. It is valid only during the callback that receives it. */
export interface LiveView {
  readonly id: string;
  /** The same on every node for the same text and parameters. */
  readonly hash: string;
  readonly columns: readonly string[];
  readonly changeId: number;
  readonly rows: () => readonly LiveRow[];
  /** Returns the lines of the changes after this id. Throws `subscription-unknown` if some have been dropped. */
  readonly changesAfter: (changeId: number) => string;
}

const HASH_DIGITS = 16;

export function createView({ id, number, identity, columns, result }: LiveQuery, journal: Journal): LiveView {
  const { changeId } = result;
  const changesAfter = (from: number): string => {
    const lines = journal.changesBetween(number, from, changeId);
    if (lines !== undefined) return lines;
    const why = from > changeId ? `it is only at change ${changeId}` : `its changes right after ${from} are gone`;
    throw new AppError("subscription-unknown", `live query ${id} cannot continue after change ${from}: ${why}`, {
      hint: "Start over: subscribe again without from.",
    });
  };
  const hash = shortHash(identity);
  return { id, hash, columns: must(columns, "a first result"), changeId, rows: () => result.rows(), changesAfter };
}

/** Shortens the hash of a query's text and parameters to the part that clients see. */
export function shortHash(identity: string): string {
  return identity.slice(0, HASH_DIGITS);
}
