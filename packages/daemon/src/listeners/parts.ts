/** What the listeners for clients of other systems use of their agent. */
import type { AgentPort, Guard } from "@patina/api";
import type { DataDir } from "@patina/data-dir";
import { defaultReaderPoolConfig, type LiveQueriesHost, ReaderPool } from "@patina/queries";
import type { Closing } from "@patina/system";
import type { AgentMetrics, Logger } from "@patina/telemetry";
import type { AgentDriver } from "../agent-driver.js";
import type { DaemonConfig } from "../config/config.js";
import type { SetupFaults } from "../setup-faults/setup-faults.js";

export interface ListenerParts {
  readonly config: DaemonConfig;
  readonly log: Logger;
  readonly dataDir: DataDir;
  readonly driver: AgentDriver;
  readonly agent: AgentPort;
  readonly guard: Guard;
  readonly liveQueries: LiveQueriesHost;
  readonly metrics: AgentMetrics;
  readonly setupFaults: SetupFaults;
}

/** Each listener has readers of its own, so its clients cannot keep Patina's API from answering. They start with the first query. */
export function readersOf({ config, dataDir }: ListenerParts, program: URL, closing: Closing): ReaderPool {
  const { deadline_ms: deadlineMs, readers: workers } = config.query;
  const readers = new ReaderPool(dataDir.databasePath, { ...defaultReaderPoolConfig, workers, deadlineMs }, program);
  closing.add(() => readers.close());
  return readers;
}
