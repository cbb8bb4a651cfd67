/**
 * Limits the length of a user's SQL text. The agent checks this before it tokenises, compiles or caches a statement,
 * because each of these takes many times the memory of the text itself.
 */
import { AppError } from "@patina/base";
import { defaultDatabaseLimits } from "./limits.ts";

/** Throws `bad-request` if the text is longer than `bytesMax` bytes. */
export function assertShortSql(sql: string, bytesMax = defaultDatabaseLimits.sqlBytesMax): void {
  const bytes = Buffer.byteLength(sql);
  if (bytes <= bytesMax) return;
  const message = `the SQL text has ${bytes} bytes; at most ${bytesMax} are allowed`;
  throw new AppError("bad-request", message, { hint: "Pass values as parameters." });
}
