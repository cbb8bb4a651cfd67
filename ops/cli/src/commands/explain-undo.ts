/**
 * Searches an app's history for the last disruption in one region. A disruption is a run of changes that removed
 * endpoints or changed their addresses, such as a wrong DELETE. `patina apps explain` shows it as a possible cause of
 * an outage, together with a command to undo it.
 *
 * History entries are ordered newest first. Each has one machine's row before (`from`) and after (`to`) the change,
 * or null if the row did not exist.
 */
import {
  countEffect,
  defaultEndpointRules,
  DEPLOY_PAUSE_MS,
  effectOnEndpoint,
  type HistoryChange,
  lastDisruption,
  NONE_CHANGED,
  startedStateOf,
} from "@patina/endpoints";
import { ago, changedText, duration } from "@patina/health";
import type { ExplainFacts } from "./explain-facts.js";
import { type NextStep, undoStep } from "./explain-undo-command.js";

/** What `patina apps explain` shows about a disruption. */
export interface Disruption {
  readonly text: string;
  /** Whether the disruption is recent and unusual enough to mention even if the app still has endpoints. */
  readonly isSuspect: boolean;
  readonly undo: NextStep;
}

/**
 * How long a change counts as recent. An older change is unlikely to have caused the current problem. The region may
 * also soon forget when the rows of such a change were deleted.
 */
const RECENT_MS = 3_600_000;

/** Returns the region's last disruption, if any. `report` is what the region says about the app's current state. */
export function disruptionIn(
  { app, history }: Pick<ExplainFacts, "app" | "history">,
  { region, says: report }: ExplainFacts["regions"][number],
  nowMs: number,
): Disruption | undefined {
  // 1. Find the disruption's changes. Like the history, `run` has the newest first.
  const startedState = stateThatGetsTraffic(report);
  const regionChanges = history.changes.filter((it) => it.region === region);
  const run = lastDisruption(regionChanges, startedState);
  const newest = run[0];
  const oldest = run.at(-1);
  if (newest === undefined || oldest === undefined) return undefined;
  // If the machine was stopped because its health check fails, the service is at fault, and no undo would help.
  const unhealthy = report?.not_passing_machines ?? [];
  if (unhealthy.some(({ id, cause }) => id === newest.id && cause === "failed-check")) return undefined;

  // 2. Describe how many endpoints the disruption affected, and when.
  const counts = run.reduce((sum, it) => countEffect(sum, effectOnEndpoint(it, startedState)), NONE_CHANGED);
  const agoMs = nowMs - Date.parse(newest.at);
  // `history.more` means that older changes were not fetched. If the run includes the oldest fetched change, the
  // disruption may have begun even earlier.
  const isTruncated = history.more && oldest === regionChanges.at(-1);
  const spanMs = Date.parse(newest.at) - Date.parse(oldest.at);
  const when = spanMs < 1000 ? ago(agoMs) : `over ${duration(spanMs)}, until ${ago(agoMs)}`;
  const text = `${isTruncated ? "at least " : ""}${changedText(counts)} in ${region} ${when}`;

  // 3. Decide whether the disruption looks like a mistake, and suggest an undo.
  const isRecent = agoMs <= RECENT_MS;
  // Changing an address back to its old value is routine. So is removing machines that have been replaced.
  const isRoutine =
    counts.addressChanged > 0
      ? restoresAddress(newest, regionChanges)
      : hasReplacements(history.changes, run, startedState);
  const undo = undoStep(
    { app, appColumn: report?.app_column, region, changes: regionChanges },
    { run, newest, oldest, text, isRecent, isTruncated },
  );
  return { text, isSuspect: isRecent && !isRoutine, undo };
}

/** Returns the state that a machine needs to get traffic, such as `started`, or undefined if any state will do. */
function stateThatGetsTraffic(report: ExplainFacts["regions"][number]["says"]): string | undefined {
  // If the region has not reported the state, the default is assumed.
  if (report?.started_state === undefined) return startedStateOf(defaultEndpointRules);
  return report.started_state ?? undefined; // The region reports null for "any state".
}

/** Whether `change` gave the machine back its address from before all recent changes, as an undo does. */
function restoresAddress(change: HistoryChange, changes: readonly HistoryChange[]): boolean {
  const sinceMs = Date.parse(change.at) - RECENT_MS;
  const earliest = changes.findLast(
    ({ id, at, from }) => id === change.id && from !== null && Date.parse(at) >= sinceMs,
  );
  return earliest?.from?.address === change.to?.address;
}

/**
 * Whether the removed machines were replaced at about the same time. A rolling deploy adds new machines to the region
 * before it removes the old ones, and a move adds the same machine to another region.
 */
function hasReplacements(
  allChanges: readonly HistoryChange[],
  run: readonly HistoryChange[],
  startedState: string | undefined,
): boolean {
  const removedIds = new Set(run.map(({ id }) => id));
  const oldest = run.at(-1);
  if (oldest === undefined) return false;
  const isNewMachine = (it: HistoryChange): boolean => it.region === oldest.region && !removedIds.has(it.id);
  const isMovedMachine = (it: HistoryChange): boolean => it.region !== oldest.region && removedIds.has(it.id);
  return allChanges
    .filter((it) => Math.abs(Date.parse(it.at) - Date.parse(oldest.at)) <= DEPLOY_PAUSE_MS)
    .filter((it) => isNewMachine(it) || isMovedMachine(it))
    .some((it) => effectOnEndpoint(it, startedState) === "added");
}
