/** The limits in the guide equal those in the code. */
import { readFileSync } from "node:fs";
import { defaultAgentConfig } from "@patina/replication";
import { defaultApiLimits, defaultBodyBudget, defaultServerLimits, JSON_DEPTH_MAX, LIST_ITEMS_MAX } from "@patina/api";
import { APP_CHARS_MAX } from "@patina/base";
import { DEFAULT_S3_LIMITS } from "@patina/checkpoint";
import { agentConfigSchema } from "@patina/daemon";
import { defaultConsulLimits } from "@patina/features/consul";
import { defaultMembershipConfig } from "@patina/membership";
import { defaultLiveQueriesConfig, defaultReaderPoolConfig } from "@patina/queries";
import { CREATE_ONLY_TEST_EVERY_MS } from "@patina/recovery";
import { defaultStoreLimits, EVENTS_MAX, schemaLimits } from "@patina/store";
import { defaultBorderConfig, defaultSummaryConfig } from "@patina/border";
import { logLimits } from "@patina/telemetry";
import { defaultCatalogLimits, defaultViewConfig, defaultWatchConfig } from "@patina/view";
import { defaultWatchLimits } from "@patina/view-io";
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
  "members of a cluster, including dead ones": count(defaultMembershipConfig.membersMax),
  "apps of a region in the index": count(defaultSummaryConfig.appsMax),
  "further apps that wait for room": count(defaultSummaryConfig.overflowMax),
  "rows of one round of an audit, roughly": count(defaultBorderConfig.rowsPerRound),
  "rows that one transaction changes": count(defaultStoreLimits.transactionRowsMax),
  "rows that one transaction's SQL touches": count(defaultStoreLimits.touchesMax),
  "items of a list in a request": count(LIST_ITEMS_MAX),
  "bytes that one transaction changes": bytes(defaultStoreLimits.transactionBytesMax),
  "text of a write or a live query": bytes(defaultStoreLimits.sqlBytesMax),
  "a row": bytes(defaultStoreLimits.rowBytesMax),
  "a request's body, except streamed objects": bytes(defaultApiLimits.bodyBytesMax),
  "streams of objects at once, per agent": count(defaultApiLimits.bulk.loadsMax),
  "rejected lines in a load's answer": count(defaultApiLimits.bulk.rejectedMax),
  "duration of a query, with its wait": seconds(defaultReaderPoolConfig.deadlineMs),
  "rows of a query": count(defaultReaderPoolConfig.rowsMax),
  "memory of a query or a transaction": bytes(defaultReaderPoolConfig.memoryBytesMax),
  "one row of a query's answer": bytes(defaultReaderPoolConfig.rowBytesMax),
  "waiting queries of one caller": count(defaultReaderPoolConfig.queriesQueuedMax),
  "live queries of an agent": count(defaultLiveQueriesConfig.queriesMax),
  "clients of live queries": count(defaultLiveQueriesConfig.clientsMax),
  "rows of a live query": count(defaultLiveQueriesConfig.rowsMax),
  "the write-ahead log during a long read": bytes(defaultStoreLimits.walBytesMax),
  "wait for a restarted agent's data check": seconds(defaultAgentConfig.aloneAfterMs),
  "changes that one agent pushes": `${bytes(defaultAgentConfig.gossip.originBytesPerSecond)}/s`,
  "rows that an agent reads for a member in one step": count(defaultAgentConfig.gossip.repairLookupsMax),
  "deletions that every member knows": count(defaultStoreLimits.deletionsKeptMax),
  "changes in quarantine": bytes(defaultStoreLimits.quarantineBytesMax),
  "events of a cluster": count(EVENTS_MAX),
  "tables of a schema": count(schemaLimits.tablesMax),
  "indexes and views of a schema": count(schemaLimits.indexesAndViewsMax),
  "the text of a schema": bytes(schemaLimits.textBytesMax),
  "columns changed at once \u00d7 tables": count(schemaLimits.columnChangesTimesTablesMax),
  "duration of a schema's plan": seconds(defaultReaderPoolConfig.planDeadlineMs),
  "name of a table, column, index or view": bytes(schemaLimits.nameBytesMax),
  "characters in an app's name": count(APP_CHARS_MAX),
  "characters in a worker's name": count(longest((name) => agentConfigSchema.shape.worker.safeParse(name).success)),
  "characters in a region's name": count(
    longest((name) => agentConfigSchema.shape.cluster.safeParse({ name }).success),
  ),
  "watch sockets of an agent": count(defaultServerLimits.socketsMax),
  "links of workers to one router": count(defaultServerLimits.socketsMax),
  "a request's path and headers": bytes(defaultServerLimits.headerBytesMax),
  "connections of the API": count(defaultServerLimits.connectionsMax),
  "unfinished answers on one connection": count(defaultServerLimits.pipelinedMax),
  "large bodies in memory, of one caller": bytes(defaultBodyBudget.callerBytesMax),
  "large bodies in memory, of all callers": bytes(defaultBodyBudget.totalBytesMax),
  "wait of a large body": seconds(defaultBodyBudget.waitMs),
  "levels of nested JSON": count(JSON_DEPTH_MAX),
  "time between two tests of S3's conditional writes": seconds(CREATE_ONLY_TEST_EVERY_MS),
  "use of replaced keys for S3": seconds(DEFAULT_S3_LIMITS.keysKeptMs),
  "outage of S3 during a base or a restore": seconds(DEFAULT_S3_LIMITS.outageMs),
  "apps that an agent follows": count(defaultViewConfig.appsMax),
  "machines of followed apps": count(defaultViewConfig.machinesMax),
  "machines of one app in one region": count(defaultViewConfig.appMachinesMax),
  "followed names that no region has": count(defaultViewConfig.unknownNamesMax),
  "requests that wait for a region": count(defaultViewConfig.waitingMax),
  "machines listed for Prometheus and Consul": count(defaultCatalogLimits.machinesMax),
  "targets in one answer to Prometheus": count(defaultCatalogLimits.targetsMax),
  "services in Consul's list": count(defaultConsulLimits.servicesMax),
  "blocking queries of Consul's clients": count(defaultConsulLimits.waitingMax),
  "prepared answers for Consul's clients": bytes(defaultConsulLimits.cacheBytesMax),
  "requests of Consul's clients, kept as read": bytes(defaultConsulLimits.requestsBytesMax),
  "apps with a watch at one agent; watches": `${count(defaultWatchLimits.appsMax)}; ${count(defaultWatchLimits.watchersMax)}`,
  "changes that a watcher may miss": `${defaultWatchConfig.historyMax} or ${bytes(defaultWatchConfig.historyCharsMax)}`,
  "different lists of one app with a watch": count(defaultWatchLimits.questionsPerAppMax),
  "kept changes of all watched apps": bytes(defaultWatchLimits.historiesCharsMax),
  "log lines that wait for their reader": bytes(logLimits.waitingBytesMax),
};

const page = readFileSync(new URL("../guide/reference/limits.md", import.meta.url), "utf8");
const printed = new Map([...page.matchAll(/^\| (.+?) +\| (.+?) +\|/gm)].map(([, limited, limit]) => [limited, limit]));

test.each(Object.entries(LIMITS))("%s: %s", (limited, limit) => {
  expect(printed.get(limited)).toBe(limit);
});
