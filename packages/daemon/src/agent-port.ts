/**
 * Builds the `AgentPort`, the interface through which the HTTP routes and optional features read and write an agent's
 * data. Most methods delegate to one component: the database, the replication driver, or the query processes
 * (`readers`). Only `write` and `readiness` combine several.
 */
import type { AgentPort } from "@patina/api";
import { clientWrites, type WriteGuards } from "./client-writes.ts";
import type { DaemonParts } from "./daemon-parts.ts";
import { withoutDroppedIndexes } from "./schema/dropped-indexes.ts";
import { whyStartRejected } from "./findings/lag.ts";
import { readinessOf } from "./readiness/readiness.ts";
import { connectivityOf } from "./findings/connectivity.ts";
import { digestReport } from "./database-ports.ts";

/** The checks to which the agent's tier (regional agent or router) can add its own conditions. */
interface Guards extends WriteGuards {
  readonly tierUnreadyReasons: () => readonly string[];
}

export function createAgentPort(parts: DaemonParts, guards: Guards): AgentPort {
  const { database, metrics, driver, readers, findings, addressColumn } = parts;
  const { nodeId, boot } = parts.dataDir.identity;
  const start = { boot, hasSeeds: parts.config.gossip.seeds.length > 0 };
  const connectivityReasons = (): string[] => whyStartRejected(connectivityOf(driver), start);
  const publishing = addressColumn === undefined ? undefined : { region: database.cluster.name, addressColumn };
  return {
    cluster: database.cluster,
    nodeId,
    fleet: parts.fleet,
    get origin() {
      return database.origin;
    },
    events: parts.events,
    write: clientWrites(parts, guards),
    object: (table, key) => database.readObject(table, key),
    query: (sql, params, deadlineMs, client) => readers.query(sql, params, deadlineMs, client),
    self: () => driver.membership.self,
    members: () => driver.members(),
    digest: (table) => {
      const report = digestReport(database);
      // If a table is named, the report also has the digest of each of its parts (buckets).
      return table === undefined ? report : { ...report, buckets: database.bucketDigests(table) };
    },
    schema: () => database.schemas.current(),
    schemaFiles: () => parts.schemaFiles.tryReadAndParse(),
    planSchema: (sql, ignored) =>
      readers.plan({ sql: withoutDroppedIndexes(sql), ignored, author: nodeId, publishing }),
    planDrop: (names) => database.schemas.buildDropWrite(names),
    // The members that the database lists, whether or not they are running.
    enlisted: () => {
      const workers = database.workers.all();
      return database.members.roster().map((node) => ({ nodeId: node, worker: workers.get(node) ?? null }));
    },
    planEviction: (node) => database.members.eviction(node),
    readiness: () => {
      const otherReasons = [...connectivityReasons(), ...guards.tierUnreadyReasons()];
      const { progress } = driver.restore.outlook;
      const { lockedOutError, security, version } = parts;
      return {
        ...readinessOf(driver, database, otherReasons, findings, lockedOutError(), security?.expiredAt),
        version,
        ...(progress !== undefined && { restore: progress }),
      };
    },
    metrics: () => metrics.text(),
  };
}
