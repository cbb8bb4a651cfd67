/** Decides what the page says about health: a word for each region, the list of findings, and the headline. */
import type { ClusterReport, FleetOverview, RegionOverview, WorkerState } from "./documents.js";
import { count, duration } from "./words.js";

export type Tone = "good" | "warn" | "bad" | "idle";

export interface Finding {
  readonly tone: Tone;
  /** Undefined for the global tier. */
  readonly region: string | undefined;
  /** For the region's card. */
  readonly word: string;
  readonly title: string;
  readonly detail: string;
}

export const TONE_ORDER: readonly Tone[] = ["bad", "warn", "good", "idle"];
/** As the alert PatinaCheckpointOld. */
const CHECKPOINT_OLD_MS = 600_000;

/** The worst first. */
export const WORKER_STATES: Readonly<Record<WorkerState, { tone: Tone; word: string; remedy: string }>> = {
  dead: { tone: "bad", word: "down", remedy: "Start the agent again, or evict the member if it is gone for good." },
  differs: {
    tone: "bad",
    word: "differing",
    remedy: "No checkpoint is taken until the copies agree. Run patina verify.",
  },
  behind: { tone: "warn", word: "catching up", remedy: "Answers from there may be old." },
  suspect: { tone: "warn", word: "slow to answer", remedy: "A member counts as down after a few seconds of silence." },
  stopped: {
    tone: "warn",
    word: "stopped",
    remedy: "This is normal during a restart. A worker's machines lose their traffic after a minute.",
  },
  alive: { tone: "good", word: "running", remedy: "" },
};

export function workerCount(report: ClusterReport | null): number {
  return Object.values(report?.workers ?? {}).reduce((sum, some) => sum + some, 0);
}

/** The worst first. */
export function regionFindings({ region, grade, heardAgeMs, failure, report }: RegionOverview): Finding[] {
  if (heardAgeMs === null) {
    return [
      {
        region,
        tone: "warn",
        word: "not started",
        title: `${region} has not reported yet`,
        detail: "The global tier trusts this region, and waits for its first agent.",
      },
    ];
  }
  if (failure !== null) {
    const detail = `Its last heartbeat is ${duration(heardAgeMs)} old. Its apps are listed as they were last known, and other regions are not affected.`;
    return [{ region, tone: "bad", word: "no answer", title: `${region} does not answer`, detail }];
  }
  const detail = `The last one is ${duration(heardAgeMs)} old. Its agents' logs say why.`;
  const silent: Finding[] =
    grade === "fresh"
      ? []
      : [{ region, tone: "bad", word: "no heartbeat", title: `${region} sends no heartbeats`, detail }];
  return [...silent, ...(report === null ? [] : clusterFindings(region, report))];
}

export function fleetFindings({ regions, routers }: FleetOverview): Finding[] {
  const rank = ({ tone, word }: Finding): number => (word === "no answer" ? -1 : TONE_ORDER.indexOf(tone));
  return [...regions.flatMap(regionFindings), ...clusterFindings(undefined, routers)].sort((a, b) => rank(a) - rank(b));
}

/** A region is called healthy only once it has answered. */
export function standingOf(region: RegionOverview): Pick<Finding, "tone" | "word"> {
  return (
    regionFindings(region)[0] ??
    (region.report === null ? { tone: "idle", word: "asking" } : { tone: "good", word: "healthy" })
  );
}

function clusterFindings(region: string | undefined, { workers, notices, checkpoints }: ClusterReport): Finding[] {
  const [place, noun] = region === undefined ? ["the global tier", "router"] : [region, "worker"];
  const findings = Object.entries(WORKER_STATES).flatMap(([state, { tone, word, remedy }]): Finding[] => {
    const some = workers[state as WorkerState] ?? 0;
    if (some === 0 || tone === "good") return [];
    return [
      {
        region,
        tone,
        word: `${some} ${word}`,
        title: `${count(some, noun)} in ${place} ${some === 1 ? "is" : "are"} ${word}`,
        detail: remedy,
      },
    ];
  });
  const ageMs = checkpoints?.ageMs ?? 0;
  if (ageMs > CHECKPOINT_OLD_MS) {
    const title = `The newest checkpoint of ${place} is ${duration(ageMs)} old`;
    findings.push({
      region,
      tone: "warn",
      word: "old checkpoint",
      title,
      detail: "Later writes could not be restored. Run patina checkpoint doctor.",
    });
  }
  return [
    ...findings,
    ...notices.map(({ worker, text, isProblem = false }): Finding => {
      const [tone, word] = isProblem ? (["bad", "problem"] as const) : (["warn", "warning"] as const);
      return { region, tone, word, title: `${worker} in ${place} has a ${word}`, detail: text };
    }),
  ].sort((a, b) => TONE_ORDER.indexOf(a.tone) - TONE_ORDER.indexOf(b.tone));
}
