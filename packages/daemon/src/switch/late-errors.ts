/**
 * Work that a stopped agent has begun may continue after its database has closed, for example when a peer responds. An
 * unhandled error would then end the process, on all hosts of the cluster together, although it has harmed nothing.
 */
import type { Logger } from "@patina/telemetry";

/** The message of better-sqlite3, whose error has no code. */
const CLOSED = "The database connection is not open";

/** From now on, such an error is only logged. Any other unhandled error still ends the process. */
export function surviveClosedDatabases(log: Pick<Logger, "error">): void {
  process.on("uncaughtException", function onError(err) {
    if (isCausedByClosedDatabase(err)) return log.error({ err }, "a task has outlived the database that was replaced");
    process.off("uncaughtException", onError);
    process.nextTick(() => {
      throw err;
    });
  });
}

function isCausedByClosedDatabase(thrown: unknown): boolean {
  return thrown instanceof Error && (thrown.message === CLOSED || isCausedByClosedDatabase(thrown.cause));
}
