/** The limits in the guide equal those in the code. */
import { readFileSync } from "node:fs";
import { defaultAgentConfig } from "@patina/replication";
import { defaultApiLimits, defaultBodyBudget, defaultServerLimits, JSON_DEPTH_MAX, LIST_ITEMS_MAX } from "@patina/api";
import { APP_CHARS_MAX } from "@patina/base";
import { ACCESS_REQUEST_MS, DEFAULT_S3_LIMITS, OTHER_STORES_MAX } from "@patina/checkpoint";
import { agentConfigSchema } from "@patina/daemon";
import { HOST_PROBES } from "@patina/endpoints";
import { defaultConsulLimits } from "@patina/features/consul";
import { defaultMembershipConfig } from "@patina/membership";
import { defaultLiveQueriesConfig, defaultReaderPoolConfig } from "@patina/queries";
import { CREATE_ONLY_TEST_EVERY_MS } from "@patina/backup";
import { defaultDatabaseLimits, EVENTS_MAX, schemaLimits } from "@patina/database";
import { defaultPublisherConfig, defaultSummaryConfig } from "@patina/publisher";
import { logLimits } from "@patina/telemetry";
import { defaultCatalogLimits, defaultViewConfig, defaultWatchConfig } from "@patina/view";
import { defaultWatchLimits, LINKS_MAX } from "@patina/view-io";
import { expect, test } from "vitest";

const count = (value: number): string => value.toLocaleString("en-US");
const seconds = (ms: number): string => `${ms / 1000} s`;

function bytes(value: number): string {
  if (value < 1 << 20) return `${value / (1 << 10)} KiB`;
  return value >= 1 << 30 ? `${value / (1 << 30)} GiB` : `${value / (1 << 20)} MiB`;
}

function longest(isAccepted: (name: string) => boolean): number {
  return Array.from({ length: 1000 }, (_, length) => "a".repeat(length)).findLastIndex(isAccepted);
}

/** By the first cell of its row. */
const LIMITS = {
  "Members per cluster, including dead ones": count(defaultMembershipConfig.membersMax),
  "Unreachable hosts that an agent without a majority asks at their HTTP port": count(HOST_PROBES.hostsMax),
  "Indexed apps per region": count(defaultSummaryConfig.appsMax),
  "Apps waiting for room in a full index": count(defaultSummaryConfig.overflowMax),
  "Rows per round of an index audit, approximately": count(defaultPublisherConfig.rowsPerRound),
  "Rows changed per transaction": count(defaultDatabaseLimits.transactionRowsMax),
  "Rows touched by a transaction's SQL": count(defaultDatabaseLimits.touchesMax),
  "Items per list in a request": count(LIST_ITEMS_MAX),
  "Bytes changed per transaction": bytes(defaultDatabaseLimits.transactionBytesMax),
  "SQL text of a write or a live query": bytes(defaultDatabaseLimits.sqlBytesMax),
  "Row size": bytes(defaultDatabaseLimits.rowBytesMax),
  "Request body size, except for bulk loads": bytes(defaultApiLimits.bodyBytesMax),
  "Concurrent bulk loads per agent": count(defaultApiLimits.bulk.loadsMax),
  "Rejected lines listed in a bulk load's response": count(defaultApiLimits.bulk.rejectedMax),
  "Query duration, including time in the queue": seconds(defaultReaderPoolConfig.deadlineMs),
  "Rows per query result": count(defaultReaderPoolConfig.rowsMax),
  "Memory per query or transaction": bytes(defaultReaderPoolConfig.memoryBytesMax),
  "Size of one row in a query result": bytes(defaultReaderPoolConfig.rowBytesMax),
  "Queued queries per caller": count(defaultReaderPoolConfig.queriesQueuedMax),
  "Live queries per agent": count(defaultLiveQueriesConfig.queriesMax),
  "Live-query clients per agent": count(defaultLiveQueriesConfig.clientsMax),
  "Rows per live query": count(defaultLiveQueriesConfig.rowsMax),
  "Size of the write-ahead log during a long read": bytes(defaultDatabaseLimits.walBytesMax),
  "Time that a restarted agent waits to check its data against a peer": seconds(defaultAgentConfig.aloneAfterMs),
  "Rate at which an agent pushes changes": `${bytes(defaultAgentConfig.gossip.originBytesPerSecond)}/s`,
  "Rows read in one batch for a peer that is catching up": count(defaultAgentConfig.gossip.repairLookupsMax),
  "Deletion records kept after every member has received them": count(defaultDatabaseLimits.deletionsKeptMax),
  "Quarantined changes, which the agent cannot apply": bytes(defaultDatabaseLimits.quarantineBytesMax),
  "Recorded events per cluster": count(EVENTS_MAX),
  "Tables per schema": count(schemaLimits.tablesMax),
  "Indexes and views per schema": count(schemaLimits.indexesAndViewsMax),
  "SQL text of a schema": bytes(schemaLimits.textBytesMax),
  "Columns changed at once, multiplied by the number of tables": count(schemaLimits.columnChangesTimesTablesMax),
  "Time to plan a schema change": seconds(defaultReaderPoolConfig.planDeadlineMs),
  "Length of a table, column, index or view name": bytes(schemaLimits.nameBytesMax),
  "Characters in an app name": count(APP_CHARS_MAX),
  "Characters in a worker name": count(longest((name) => agentConfigSchema.shape.worker.safeParse(name).success)),
  "Characters in a region name": count(longest((name) => agentConfigSchema.shape.cluster.safeParse({ name }).success)),
  "Watch WebSockets per agent": count(defaultServerLimits.socketsMax),
  "Streaming connections from workers to one router": count(LINKS_MAX),
  "Size of a request's path and headers": bytes(defaultServerLimits.headerBytesMax),
  "API connections": count(defaultServerLimits.connectionsMax),
  "Pending responses per connection": count(defaultServerLimits.pipelinedMax),
  "Large request bodies in memory, per caller": bytes(defaultBodyBudget.callerBytesMax),
  "Large request bodies in memory, in total": bytes(defaultBodyBudget.totalBytesMax),
  "Time that a large request body waits for memory": seconds(defaultBodyBudget.waitMs),
  "JSON nesting depth": count(JSON_DEPTH_MAX),
  "Time between tests of S3's conditional writes": seconds(CREATE_ONLY_TEST_EVERY_MS),
  "Other stores that `checkpoint doctor` compares a store with": count(OTHER_STORES_MAX),
  "Time for each request of that comparison": seconds(ACCESS_REQUEST_MS),
  "Time for which S3 keys are cached": seconds(DEFAULT_S3_LIMITS.keysKeptMs),
  "S3 outage during a full checkpoint or a restore": seconds(DEFAULT_S3_LIMITS.outageMs),
  "Subscribed apps per agent": count(defaultViewConfig.appsMax),
  "Total machines of subscribed apps": count(defaultViewConfig.machinesMax),
  "Machines per app and region": count(defaultViewConfig.appMachinesMax),
  "Subscribed app names that exist in no region": count(defaultViewConfig.unknownNamesMax),
  "Requests waiting for a region's response": count(defaultViewConfig.waitingMax),
  "Machines listed for Prometheus and Consul clients": count(defaultCatalogLimits.machinesMax),
  "Targets per response to Prometheus": count(defaultCatalogLimits.targetsMax),
  "Services in the Consul API's service list": count(defaultConsulLimits.servicesMax),
  "Blocking queries from Consul clients": count(defaultConsulLimits.waitingMax),
  "Cache of responses for Consul clients": bytes(defaultConsulLimits.cacheBytesMax),
  "Cache of parsed requests from Consul clients": bytes(defaultConsulLimits.requestsBytesMax),
  "Watched apps and open watches per agent": `${count(defaultWatchLimits.appsMax)} apps; ${count(defaultWatchLimits.watchersMax)} watches`,
  "Changes by which a watcher can fall behind": `${defaultWatchConfig.historyMax} or ${bytes(defaultWatchConfig.historyCharsMax)}`,
  "Different selections watched for one app, such as by tag": count(defaultWatchLimits.questionsPerAppMax),
  "Change history of all watched apps": bytes(defaultWatchLimits.historiesCharsMax),
  "Log output buffered for a slow reader": bytes(logLimits.waitingBytesMax),
};

const page = readFileSync(new URL("../guide/reference/limits.md", import.meta.url), "utf8");
const printed = new Map([...page.matchAll(/^\| (.+?) +\| (.+?) +\|/gm)].map(([, limited, limit]) => [limited, limit]));

test.each(Object.entries(LIMITS))("%s: %s", (limited, limit) => {
  expect(printed.get(limited)).toBe(limit);
});
