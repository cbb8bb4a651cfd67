/** Bounds the text of statements that the agent keeps or takes apart. */
import { AppError } from "@patina/base";
import { defaultStoreLimits } from "./limits.js";

/** Throws `bad-request`. */
export function assertShortSql(sql: string, bytesMax = defaultStoreLimits.sqlBytesMax): void {
  const bytes = Buffer.byteLength(sql);
  if (bytes <= bytesMax) return;
  const message = `the SQL text has ${bytes} bytes; at most ${bytesMax} are allowed`;
  throw new AppError("bad-request", message, { hint: "Pass values as parameters." });
}
