/**
 * Words a region's key figures, such as its running workers and the state of its backup, for the dashboard's fleet and
 * region views. `report` is the region's last health report, or null if none has arrived. `failure` is null while the
 * region is reachable. The figures of an unreachable region are labelled "last known".
 */
import { backlogText } from "@patina/health";
import type { JSX } from "preact";
import type { RegionOverview } from "../../overview-documents.ts";
import { ago, number } from "../format.ts";
import { type Fact, Share } from "./parts.tsx";
import { workerCount } from "./tones.ts";

export function regionFacts(region: RegionOverview): Fact[] {
  const { apps, heardAgeMs, report, failure, standalone } = region;
  const facts: Fact[] = [
    ["Workers running", runningWorkers(region)],
    ["Apps", failure === null ? number(apps) : <small>last known: {number(apps)}</small>],
  ];
  // Heartbeats go to the routers, and a standalone fleet has none.
  if (!standalone) facts.push(["Heartbeat", ago(heardAgeMs)]);
  facts.push(["Backup", backupState(region)], ["Restore tested", ageText(report, report?.checkpoints?.provedAgeMs)]);
  return facts;
}

function runningWorkers({ report, failure }: RegionOverview): string | JSX.Element {
  if (report === null) return failure === null ? "unknown" : <small>unknown</small>;
  const share = <Share part={report.workers.alive ?? 0} whole={workerCount(report)} />;
  return failure === null ? share : <small>last known: {share}</small>;
}

/** Says how far the backup is behind (`waitingMs`) if that is known now, and otherwise when it was last written. */
function backupState({ report, failure }: RegionOverview): string | JSX.Element {
  const { ageMs, waitingMs } = report?.checkpoints ?? {};
  const hasCheckpoint = typeof ageMs === "number";
  if (!hasCheckpoint) return ageText(report, ageMs);
  if (failure === null && waitingMs !== undefined) return backlogText(waitingMs);
  return <small>last known: {ageText(report, ageMs)}</small>;
}

/** Words the age of the newest checkpoint or test restore. `ageMs` is undefined if the report has no backup section. */
function ageText(report: RegionOverview["report"], ageMs: number | null | undefined): string {
  if (report === null) return "unknown";
  if (ageMs === undefined) return "off";
  if (ageMs === null) return "not yet";
  // The region measured the age when it made the report.
  return ago(ageMs + report.ageMs);
}
