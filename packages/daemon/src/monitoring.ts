/**
 * Connects the components of a starting agent to what operators see: the metrics, the _findings_ (named problems that
 * `patina status` shows) and the event log. A component's `fault` is the message of its finding, or undefined while
 * the problem does not exist.
 */
import { join } from "node:path";
import { ALERTED_SEVERITIES } from "@patina/health";
import type { DataDir } from "@patina/data-dir";
import { eventOfRestore, type Restored } from "@patina/backup";
import type { ReplicatedDatabase } from "@patina/database";
import { newDbId, systemNow } from "@patina/system";
import { AgentMetrics } from "@patina/telemetry";
import type { AgentDriver } from "./agent-driver.ts";
import { DiskWatch } from "./disk/disk-watch.ts";
import { EventRecord } from "./events/event-record.ts";
import type { SchemaWatch } from "./schema/schema-watch.ts";
import type { watchSecurity } from "./security/transport.ts";
import type { DaemonOptions, DaemonParts, Tier } from "./daemon-parts.ts";

export function openMetrics(parts: {
  readonly dataDir: DataDir;
  readonly database: ReplicatedDatabase;
  readonly driver: AgentDriver;
  readonly role: Tier["role"];
  readonly version: string;
  readonly security: ReturnType<typeof watchSecurity> | undefined;
}): AgentMetrics {
  const { database, driver, dataDir, role, version, security } = parts;
  const startedMs = systemNow().monotonicMs;
  const metrics = new AgentMetrics({
    upMs: () => systemNow().monotonicMs - startedMs,
    cluster: database.cluster,
    role,
    version,
    agent: driver.agent,
    replica: driver.replica,
    membership: () => driver.membership,
    database,
    ...(security === undefined ? {} : { security }),
  });
  driver.observeSteps((input, effects) => metrics.observe(input, effects));
  metrics.addDiskGauges(join(dataDir.path, "state.db"));
  return metrics;
}

/** Registers the findings, shown by `patina status`, that these components can report. */
export function watchComponents(
  {
    findings,
    access,
    listeners,
    security,
    time,
    metrics,
  }: Pick<DaemonParts, "findings" | "access" | "listeners" | "security" | "time" | "metrics">,
  schemas: SchemaWatch,
): void {
  findings.watch("open-api", () => access.fault);
  findings.watch("open-listener", () => listeners.fault);
  findings.watch("expiring-certificate", () => security?.fault);
  findings.watch("expiring-authority", () => security?.authorityWarning);
  findings.watch("expiring-tokens", () => access.endings.fault("token", "join token"));
  findings.watch("expiring-clients", () => access.endings.fault("certificate"));
  findings.watch("schema-file", () => schemas.faults().differs);
  findings.watch("conflicting-schema", () => schemas.faults().conflicts);
  findings.watch("wrong-clock", () => time.faultText("wrong", "disputed"));
  findings.watch("unconfirmed-clock", () => time.faultText("unconfirmed"));
  metrics.addFindingGauges(ALERTED_SEVERITIES, () => findings.found);
}

/** Starts probing the disk. An unwritable disk is reported at once, without waiting for the first periodic check. */
export function watchDisk(
  { dataDir, database, findings, closing }: Pick<DaemonParts, "dataDir" | "database" | "findings" | "closing">,
  onFatal: DaemonOptions["onFatal"],
): void {
  const disk = new DiskWatch({ dataDir, database, onFatal });
  closing.add(() => disk.close());
  findings.watch("unwritable-disk", () => disk.fault);
  findings.checkOne("unwritable-disk");
}

/** Opens the cluster's event log. `restored` is set if this start has restored a backup, which is then logged there. */
export function openEvents(
  { config, dataDir, driver, log }: Pick<DaemonParts, "config" | "dataDir" | "driver" | "log">,
  restored: Restored | undefined,
): EventRecord {
  const agent = config.worker ?? dataDir.identity.nodeId.slice(0, 8);
  const events = new EventRecord(driver, agent, log);
  if (restored !== undefined) {
    const { detail, ...start } = eventOfRestore(restored, agent, { key: newDbId(), atMs: systemNow().wallMs });
    void events.recordPastEvent(start, detail);
  }
  return events;
}
