/** Sorts SQLite's errors: the caller's mistake, a reason to retry, or a file that can no longer take writes. */
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import { RESERVED_PREFIX } from "../sql/reserved.js";

const FATAL = /^SQLITE_(FULL|IOERR|CORRUPT|NOTADB|READONLY|CANTOPEN|NOMEM)/;
const NO_MEMORY = /^SQLITE_(NOMEM|IOERR_NOMEM)/;
const OF_DISK = /^SQLITE_(FULL|IOERR|READONLY|CANTOPEN)/;

/**
 * How the disk has failed. With `full`, a commit found no room for its last page, so it is certainly undone. With `doubtful`, the file
 * may have more or less than its connections believe: a sync may have lost pages, or a refused commit may be complete in the log.
 */
export type DiskTrouble = "full" | "doubtful";

/** Undefined for a damaged file, and for every error that a working disk would not end. */
export function troubleOf({ cause }: AppError): DiskTrouble | undefined {
  if (!(cause instanceof Database.SqliteError) || !OF_DISK.test(cause.code)) return undefined;
  return cause.code === "SQLITE_FULL" ? "full" : "doubtful";
}

/**
 * Disk full, I/O error, corruption, read-only file, no memory: the whole transaction has failed. After all of these but
 * the last, no further write can be promised.
 */
export function isFatal(thrown: unknown): boolean {
  return thrown instanceof Database.SqliteError && FATAL.test(thrown.code);
}

/** There was no memory. The transaction is undone, and the file is intact. */
function noMemoryError(thrown: unknown): AppError | undefined {
  if (!(thrown instanceof Database.SqliteError) || !NO_MEMORY.test(thrown.code)) return undefined;
  return new AppError("store-busy", "the database ran out of memory", {
    cause: thrown,
    hint: "Send smaller requests. If it happens again, give the host more memory.",
  });
}

/** The error for a transaction that was not committed: `store-busy` if a retry may help, otherwise `store-failed`. */
export function transactionError(thrown: unknown): AppError {
  if (thrown instanceof AppError) return thrown;
  if (thrown instanceof Database.SqliteError && /^SQLITE_(BUSY|LOCKED)/.test(thrown.code)) {
    return new AppError("store-busy", "another process has locked the database", {
      cause: thrown,
      hint: "Try again. Only the agent should write to its file.",
    });
  }
  const error = sqlError(thrown);
  if (error.code === "store-busy") return error;
  return error.code === "store-failed" ? error : new AppError("store-failed", error.message, { cause: thrown });
}

/** The error for a user's statement. */
export function sqlError(thrown: unknown): AppError {
  const code = thrown instanceof Database.SqliteError ? thrown.code : undefined;
  const noMemory = noMemoryError(thrown);
  if (noMemory !== undefined) return noMemory;
  if (isFatal(thrown)) {
    return new AppError("store-failed", `the database cannot take writes: ${messageOf(thrown)}`, {
      cause: thrown,
      hint: "Check the disk under the data directory.",
    });
  }
  const hint =
    code?.startsWith("SQLITE_CONSTRAINT") === true ? "The row breaks a constraint of the schema." : undefined;
  // Users know the table by its own name, not by that of the table with the rows.
  const message = messageOf(thrown).replaceAll(`${RESERVED_PREFIX}rows_`, "");
  const field = /(?:NOT NULL constraint failed:|value in \w+ column) \w+\.(\w+)$/.exec(message)?.[1];
  return new AppError("sql-error", message, {
    cause: thrown,
    ...(hint === undefined ? {} : { hint }),
    ...(field === undefined ? {} : { details: { field } }),
  });
}
