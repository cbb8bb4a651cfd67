/**
 * Converts SQLite's errors to Patina's error codes, which tell the caller what to do. `sql-error` is a mistake in the
 * user's statement, `store-busy` is a temporary failure that is worth a retry, and `store-failed` means that the
 * database can no longer be written. In these codes, "store" means the agent's database.
 */
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import { missingRowid } from "../sql/rowid-names.ts";

const FATAL = /^SQLITE_(FULL|IOERR|CORRUPT|NOTADB|READONLY|CANTOPEN|NOMEM)/;
const NO_MEMORY = /^SQLITE_(NOMEM|IOERR_NOMEM)/;
const DISK_ERROR = /^SQLITE_(FULL|IOERR|READONLY|CANTOPEN)/;

/**
 * How the disk has failed:
 * - `full`: a commit ran out of space before its last page, so it has certainly been rolled back.
 * - `doubtful`: the file may contain more or less than the open connections assume. A failed sync may have lost pages,
 *   or a commit that reported an error may be complete in the write-ahead log.
 */
export type DiskTrouble = "full" | "doubtful";

/** Classifies a disk failure. Returns undefined for errors that fixing the disk would not cure, such as corruption. */
export function classifyDiskFailure({ cause }: AppError): DiskTrouble | undefined {
  if (!(cause instanceof Database.SqliteError) || !DISK_ERROR.test(cause.code)) return undefined;
  return cause.code === "SQLITE_FULL" ? "full" : "doubtful";
}

/**
 * Whether the error fails the whole transaction: a full disk, an I/O error, corruption, a read-only file, or lack of
 * memory. Except for lack of memory, these also make later writes unreliable.
 */
export function isFatal(thrown: unknown): boolean {
  return thrown instanceof Database.SqliteError && FATAL.test(thrown.code);
}

/** Treats lack of memory as temporary, because the transaction is rolled back and the file is intact. */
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

/** Explains an error that plain SQLite may not have raised for the same schema. Undefined for any other message. */
export function hintOnDifference(message: string): string | undefined {
  if (missingRowid(message) !== undefined)
    return "Replicated tables have no row ids. Use the primary key, or delete in batches with DELETE … ORDER BY … LIMIT. If you mean a column of that name, put its table before it.";
  if (!message.startsWith("no such index: ")) return undefined;
  return "INDEXED BY works only for the target of an UPDATE or DELETE. Elsewhere, leave it out, and SQLite chooses the index.";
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
  // Users know the table by its own name, not by that of the table with the rows.
  const message = messageOf(thrown).replaceAll(`${RESERVED_PREFIX}rows_`, "");
  const breaksConstraint = code?.startsWith("SQLITE_CONSTRAINT") === true;
  const hint = breaksConstraint ? "The row breaks a constraint of the schema." : hintOnDifference(message);
  // If the message is about a missing value or a wrong type in `table.column`, report that column as the field.
  const field = /(?:NOT NULL constraint failed:|value in \w+ column) \w+\.(\w+)$/.exec(message)?.[1];
  return new AppError("sql-error", message, {
    cause: thrown,
    ...(hint === undefined ? {} : { hint }),
    ...(field === undefined ? {} : { details: { field } }),
  });
}
