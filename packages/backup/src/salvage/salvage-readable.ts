/**
 * A restore discards the rows that its checkpoint lacks. They are saved to a "salvage file", so that an operator can
 * write them back later. The discarded database may be damaged, so this file saves whatever is still readable, and logs
 * one line about the rest.
 */
import { basename } from "node:path";
import { type Holdings, messageOf } from "@patina/base";
import { salvage, type SalvageOptions } from "@patina/database";

const TEMPORARY_ERROR = /^SQLITE_(BUSY|LOCKED|PROTOCOL|SCHEMA|NOMEM|FULL|CANTOPEN)/;

interface Options extends Pick<SalvageOptions, "only"> {
  /** The path of the new database, if there is one. Rows that it already has are not saved. */
  readonly restored: string | undefined;
  /** The tables to leave out. */
  readonly except?: readonly string[];
  readonly say: (message: string, details: Readonly<Record<string, string | number>>) => void;
}

/**
 * Saves rows from the database at `path` to the file `toPath`, and returns their number. `kept` lists the transactions
 * that survive the restore, whose rows need no saving.
 */
export function salvageReadable(path: string, kept: Holdings, toPath: string, { say, ...options }: Options): number {
  let errors = 0;
  let reason: string | undefined;
  const onUnreadable = (error: unknown): void => {
    // Another attempt would read these rows, so they must not be given up.
    if (isTemporary(error)) throw error;
    errors++;
    reason ??= messageOf(error);
  };
  const rows = salvage(path, kept, toPath, { ...options, onUnreadable });
  if (reason !== undefined)
    say("some rows are unreadable and were not saved", { file: basename(toPath), errors, reason });
  return rows;
}

function isTemporary(error: unknown): boolean {
  return error instanceof Error && "code" in error && TEMPORARY_ERROR.test(String(error.code));
}
