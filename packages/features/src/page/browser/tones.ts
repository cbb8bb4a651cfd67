/**
 * Maps the states of regions, workers and apps to the colours ("tones") and labels that the dashboard shows. Severities
 * come from `@patina/health`, so the dashboard agrees with `patina status` about how serious each state is.
 */
import type { Status } from "@patina/endpoints";
import { type AppState, factsOfRegion, type Finding, judgeFleet, severityOf, type Severity } from "@patina/health";
import type { ClusterReport, FleetOverview, RegionOverview, WorkerState } from "../../overview-documents.ts";

export type Tone = "good" | "warn" | "bad" | "idle";
export const TONE_ORDER: readonly Tone[] = ["bad", "warn", "good", "idle"];

export const TONES: Readonly<Record<Severity, Tone>> = { problem: "bad", warning: "warn", note: "warn" };

export const APP_TONES: Readonly<Record<AppState, Tone>> = {
  down: "bad",
  degraded: "warn",
  unknown: "idle",
  healthy: "good",
  standby: "idle",
};

const STATUS_TONES: Readonly<Record<Status, Tone>> = {
  starting: "warn",
  healthy: "good",
  failing: "bad",
  stopped: "idle",
};

/** Any other word, such as a state that a user has invented, is `idle`. */
export function toneOfStatus(word: string): Tone {
  return Object.hasOwn(STATUS_TONES, word) ? STATUS_TONES[word as Status] : "idle";
}

/** The badge for each worker state. The keys are ordered worst first, and views sort by that order. */
export const WORKER_STATES: Readonly<Record<WorkerState, { tone: Tone; word: string }>> = {
  dead: { tone: TONES[severityOf("silent-agent")], word: "down" },
  stopped: { tone: TONES[severityOf("silent-agent")], word: "stopped" },
  differs: { tone: TONES[severityOf("differing-copies")], word: "data differs" },
  behind: { tone: TONES[severityOf("unready-agent")], word: "not ready" },
  suspect: { tone: "idle", word: "responding slowly" },
  alive: { tone: "good", word: "running" },
};

/** The kind of agent that serves this page. */
export function serverOf(fleet: FleetOverview | undefined): "router" | "worker" {
  return fleet?.regions[0]?.standalone === true ? "worker" : "router";
}

export function workerCount(report: ClusterReport | null): number {
  return Object.values(report?.workers ?? {}).reduce((sum, some) => sum + some, 0);
}

/** Returns the problems and warnings ("findings") that `patina status` would report for the region. */
export function regionFindings(region: RegionOverview): Finding[] {
  return judgeFleet({ clusters: [factsOfRegion(region)] });
}

/**
 * Returns a region's badge, based on its worst finding. A region is shown as healthy only once it has responded. Failing
 * apps do not count, because they are no fault of their region.
 */
export function regionStatusOf(region: RegionOverview): { readonly tone: Tone; readonly word: string } {
  const worst = regionFindings(region).find(({ name }) => name !== "failing-apps");
  if (worst !== undefined) return { tone: TONES[worst.severity], word: labelOf(worst) };
  return region.report === null ? { tone: "idle", word: "checking" } : { tone: "good", word: "healthy" };
}

/** Badges for findings whose names are not plain words. One drained worker must not read like a drained region. */
const BADGES: Readonly<Record<string, string>> = {
  drained: "drain in effect",
  "lost-region": "unreachable",
  "silent-region": "no heartbeat",
  "silent-agent": "worker down",
  "silent-registrar": "registrar down",
  "silent-seeds": "seeds unreachable",
  "unready-agent": "worker not ready",
  "refused-checkpoint": "backup failing",
  "failing-checkpoints": "backup failing",
  "waiting-changes": "backup behind",
};

function labelOf({ name }: Finding): string {
  return BADGES[name] ?? name.replaceAll("-", " ");
}
