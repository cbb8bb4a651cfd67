/**
 * Reads the SQL statement for `patina query` and `patina exec`. It comes from the command-line argument, or from
 * standard input if the argument is missing or `-`.
 */
import { AppError } from "@patina/base";
import { decodeText } from "@patina/system";

/** An agent rejects larger requests. */
const INPUT_BYTES_MAX = 8 << 20;
const HINT = "Give one statement in quotes, or pipe it in: patina query --region iad < query.sql";

/** Throws `bad-request` if the SQL is missing, too large or not valid text. */
export async function sqlOf(argument: string | undefined): Promise<string> {
  if (argument !== undefined && argument !== "-") return argument;
  if (argument === undefined && process.stdin.isTTY)
    throw new AppError("bad-request", "the SQL is missing", { hint: HINT });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    if ((bytes += chunk.length) > INPUT_BYTES_MAX) {
      const hint = "Load many rows with patina import.";
      throw new AppError("bad-request", `standard input has more than ${INPUT_BYTES_MAX} bytes`, { hint });
    }
  }
  const sql = decodeText(Buffer.concat(chunks), "standard input", { code: "bad-request", comments: "sql" });
  if (sql.trim() === "") throw new AppError("bad-request", "standard input has no SQL", { hint: HINT });
  return sql;
}
