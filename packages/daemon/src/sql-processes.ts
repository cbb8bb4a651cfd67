/**
 * Sets up the child processes that run users' SQL, so that a slow statement cannot block the agent's main thread. There
 * are readers for queries, processes for live queries, and one writer for costly transactions. Each function applies
 * the limits of the `[query]` section, and adds its cleanup to `closing`, which runs in reverse order.
 */
import { LiveQueriesHost, ReaderPool } from "@patina/queries";
import type { Logger } from "@patina/telemetry";
import type { AgentDriver } from "./agent-driver.ts";
import { sqlLimits } from "./sql/sql-limits.ts";
import { UserWrites } from "./sql/user-writes.ts";
import type { DaemonParts } from "./daemon-parts.ts";

type SqlSetup = Pick<DaemonParts, "config" | "dataDir" | "closing">;

/** Creates a pool of query processes. They run the default reader unless `program` is given. */
export function openReaders({ config, dataDir, closing }: SqlSetup, program?: URL): ReaderPool {
  const readers = new ReaderPool(dataDir.databasePath, sqlLimits(config.query).readers, program);
  closing.add(() => readers.close());
  return readers;
}

export function openLiveQueries({ config, dataDir, closing }: SqlSetup, log: Logger): LiveQueriesHost {
  const options = { config: sqlLimits(config.query).live, onWarning: (text: string) => log.warn(text) };
  const liveQueries = new LiveQueriesHost(dataDir.databasePath, options);
  closing.add(() => liveQueries.close());
  return liveQueries;
}

/**
 * Must be called after the driver has started. The writer process is then closed first, and has released SQLite's write
 * lock before the driver makes its last commits.
 */
export function openUserWrites({ config, dataDir, closing }: SqlSetup, driver: AgentDriver): UserWrites {
  const writer = new ReaderPool(dataDir.databasePath, sqlLimits(config.query).writer);
  closing.add(() => writer.close());
  return new UserWrites(driver, writer, config.query.write_deadline_ms);
}
