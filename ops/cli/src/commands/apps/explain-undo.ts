/**
 * Searches an app's history for the last disruption in one region. A disruption is a run of changes that removed
 * endpoints or changed their addresses, such as a wrong DELETE. `patina apps explain` shows it as a possible cause of
 * an outage, together with a command to undo it.
 *
 * History entries are ordered newest first. Each has one machine's row before (`from`) and after (`to`) the change,
 * or null if the row did not exist.
 */
import { printable } from "@patina/base";
import {
  countEffect,
  defaultEndpointRules,
  DEPLOY_PAUSE_MS,
  effectOnEndpoint,
  type HistoryChange,
  lastDisruption,
  NONE_CHANGED,
  startedStateOf,
  WORKER_SOURCES,
} from "@patina/endpoints";
import { ago, changedText, duration } from "@patina/health";
import { shellQuoteSql } from "../../help/suggestions.ts";
import type { ExplainFacts } from "./explain-facts.ts";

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
export const RECENT_MS = 3_600_000;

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

export interface NextStep {
  readonly advice: string;
  readonly command?: string;
}

interface AppInRegion {
  readonly app: string;
  /** The column that holds app names. Undefined if the region's tables use different columns. */
  readonly appColumn: string | undefined;
  readonly region: string;
  /** All recorded changes to the app's machines in the region, newest first. */
  readonly changes: readonly HistoryChange[];
}

interface ChangesToUndo {
  /** The harmful changes, newest first. */
  readonly run: readonly HistoryChange[];
  readonly newest: HistoryChange;
  readonly oldest: HistoryChange;
  /** A description of the run for the operator. */
  readonly text: string;
  /** Whether the run is recent enough to be suspected of causing the app's problem. */
  readonly isRecent: boolean;
  /** Whether the history was cut off, so that the run may have begun before `oldest`. */
  readonly isTruncated: boolean;
}

/** How long a change normally takes at most to reach a checkpoint. By default, checkpoints are ten seconds apart. */
const CHECKPOINTED_WITHIN_MS = 15_000;

/**
 * Builds the command that reverts a disruption, and the advice that goes with it. For example:
 *
 * `patina region undo --region iad --to 2026-12-22T14:31:59.999Z --where "app = 'web'" --dry-run`
 */
function undoStep(target: AppInRegion, toUndo: ChangesToUndo): NextStep {
  const { region, changes } = target;
  // A registrar would overwrite the restored rows with what its source says.
  const undoable = toUndo.run.find((it) => managerOf(it)?.isRegistrar !== true);
  const ifMistake = `If the last change (${toUndo.text}) was a mistake`;
  if (undoable === undefined) return { advice: `${ifMistake}, ${managerOf(toUndo.newest)?.advice}.` };
  const beganMs = Date.parse(toUndo.oldest.at);
  const { flags, scope } = selectRows(target, toUndo);
  const lines = [...openingLines(ifMistake, undoable), scope];
  const previousChange = changes.find(({ at }) => at < toUndo.oldest.at);
  if (previousChange !== undefined && beganMs - Date.parse(previousChange.at) < CHECKPOINTED_WITHIN_MS)
    lines.push(
      "The app also changed a few seconds earlier. The checkpoint may lack that change, so check the addresses in the preview.",
    );
  if (toUndo.isTruncated)
    lines.push("The history is too long to show when the change began, so you may need an earlier --to.");
  // The checkpoint must be older than the run's oldest change.
  const to = new Date(beganMs - 1).toISOString();
  const command = `patina region undo --region ${region} --to ${to} ${flags} --dry-run`;
  return { advice: lines.join("\n"), command };
}

function openingLines(ifMistake: string, change: HistoryChange): string[] {
  const adviceAtSource = managerOf(change)?.advice;
  if (adviceAtSource === undefined)
    return [`${ifMistake}, preview its undo.`, "An undo restores rows, and does not start machines."];
  return [
    `${ifMistake}, ${adviceAtSource}.`,
    "An undo skips these rows while that program is running. If it has exited, preview the undo.",
  ];
}

/**
 * Returns the `flags` that select the rows to undo, and a sentence (`scope`) that tells the operator how to widen or
 * narrow the selection. The flags are both `--until` and `--where`, unless one of the three exceptions below applies.
 */
function selectRows(
  { app, appColumn, changes }: AppInRegion,
  { run, isRecent }: ChangesToUndo,
): { flags: string; scope: string } {
  const affectedIds = new Set(run.map(({ id }) => id));
  // This write can be newer than the run, if one of the run's rows has changed again since.
  const lastWriteToRows = changes.find(({ id }) => affectedIds.has(id));
  const until = `--until ${lastWriteToRows?.at}`;

  // Omit --where if the tables have no common app column for the condition to test.
  if (appColumn === undefined) {
    const scope = "It covers every app that changed at the same time, so add --where if the preview shows too much.";
    return { flags: until, scope };
  }
  const where = whereFlag(app, appColumn);

  // Omit --where if the run is a single DELETE that is recent enough to be the suspected cause. A wrong DELETE usually
  // hits many apps, and the damage may be unnoticed in apps that still have some machines. The undo should repair those
  // apps too.
  const isOneDelete = run.every(({ at, to: rowAfter }) => rowAfter === null && at === lastWriteToRows?.at);
  if (isRecent && isOneDelete)
    return { flags: until, scope: `It covers every app that this write changed. To limit it, add ${where}.` };

  // Omit --until if the app has not changed since `lastWriteToRows`. The flag would protect nothing, and could do harm.
  // For example, a scheduler may have updated a row's timestamp since, which the history does not record. With --until,
  // the undo would skip that row.
  const hasLaterChange = lastWriteToRows !== changes[0];
  if (!hasLaterChange) {
    const scope = `To include other apps that changed at the same time, replace --where with ${until}.`;
    return { flags: where, scope };
  }
  return {
    flags: `${until} ${where}`,
    scope: "To include other apps that changed at the same time, leave out --where.",
  };
}

function whereFlag(app: string, column: string): string {
  const quotedColumn = column === "app" ? column : `[${column}]`;
  const condition = `${quotedColumn} = '${app.replaceAll("'", "''")}'`;
  return `--where ${shellQuoteSql(condition)}`;
}

/**
 * Returns advice on reverting the change in the program that manages the row, or undefined if no program does. The
 * program is a scheduler, or a registrar, which copies services from a source such as Docker. The id of a managed row
 * begins with `WORKER/SOURCE/`, as in `iad-1/docker/web`, or with `k8s/CLUSTER/` for a pod.
 */
function managerOf({ id, from: rowBefore }: HistoryChange): { advice: string; isRegistrar: boolean } | undefined {
  const worker = rowBefore?.worker ?? "";
  if (worker === "")
    return id.startsWith("k8s/")
      ? { advice: "roll it back in Kubernetes, from where a registrar copies the pods", isRegistrar: true }
      : undefined;
  const workerPrefix = `${worker}/`;
  if (!id.startsWith(workerPrefix)) return undefined;
  const [source = "", idAtSource] = id.slice(workerPrefix.length).split("/");
  if (idAtSource === undefined) return undefined;
  const isRegistrar = WORKER_SOURCES.includes(source);
  const advice = isRegistrar
    ? `restore the service on ${printable(worker)}, whose registrar writes these rows (source: ${source})`
    : `deploy again through the scheduler that holds the lease ${printable(source)} on ${printable(worker)}`;
  return { advice, isRegistrar };
}
