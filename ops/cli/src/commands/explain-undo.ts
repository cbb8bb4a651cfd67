/**
 * Searches an app's history for the last disruption in one region, which is a run of changes that removed endpoints or
 * changed their addresses. `patina apps explain` shows it as a possible cause of an outage. This file also builds the
 * `patina region undo` command that previews reverting those changes. History entries are ordered newest first.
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
import type { Explained } from "./explain-facts.js";
import { sqlWord } from "./suggestions.js";

export interface NextStep {
  readonly advice: string;
  readonly command?: string;
}

/** Changes that took endpoints away, or gave them new addresses. */
export interface Disruption {
  readonly text: string;
  /** Whether the disruption is recent and unusual enough to mention even if the app still has endpoints. */
  readonly isSuspect: boolean;
  readonly undo: NextStep;
}

/**
 * A change older than this is unlikely to have caused the current problem, and the region may soon forget when its rows
 * were deleted.
 */
const RECENT_MS = 3_600_000;
/** A change is normally in a checkpoint after this time, since by default one is taken every ten seconds. */
const CHECKPOINTED_WITHIN_MS = 15_000;

export function disruptionIn(
  facts: Pick<Explained, "app" | "history">,
  { region, says }: Explained["regions"][number],
  nowMs: number,
): Disruption | undefined {
  // `says` is the region's own report on the app. Agents of 0.4.0 do not report which state counts as started, so the
  // default is assumed. Null means that machines in any state get traffic.
  const startedState =
    says?.started_state === undefined ? startedStateOf(defaultEndpointRules) : (says.started_state ?? undefined);
  const changes = facts.history.changes.filter((it) => it.region === region);
  // A registrar stops a machine whose check fails. That is a fault of the service, which no undo repairs.
  const failing = new Set(says?.not_passing_machines?.flatMap(({ id, cause }) => (cause === "failed-check" ? id : [])));
  const run = lastDisruption(changes, startedState);
  const [last, first] = [run[0], run.at(-1)];
  if (last === undefined || first === undefined || failing.has(last.id)) return undefined;

  const machines = run.reduce((sum, it) => countEffect(sum, effectOnEndpoint(it, startedState)), NONE_CHANGED);
  const agoMs = nowMs - Date.parse(last.at);
  // If the run reaches the end of a history that was cut off, it may have begun earlier.
  const isTruncated = facts.history.more && first === changes.at(-1);
  const spanMs = Date.parse(last.at) - Date.parse(first.at);
  const when = spanMs < 1000 ? ago(agoMs) : `over ${duration(spanMs)}, until ${ago(agoMs)}`;
  const text = `${isTruncated ? "at least " : ""}${changedText(machines)} in ${region} ${when}`;
  // A change is routine if it restored earlier addresses, or if other machines replaced the removed ones.
  const isRoutine = machines.addressChanged > 0 ? isRevert(last, changes) : isReplaced(facts, run, startedState);

  const [flags, scope] = selectionOf(run, changes, whereFlag(facts.app, says?.app_column), agoMs <= RECENT_MS);
  const earlier = changes.find(({ at }) => at < first.at);
  const adviceAtSource = managerAdvice(last);
  const lines = [
    `If the last change (${text}) was a mistake, ${adviceAtSource ?? "preview its undo"}.`,
    adviceAtSource === undefined
      ? "An undo restores rows, and does not start machines."
      : "An undo skips these rows while that program is running. If it has exited, preview the undo.",
    scope,
    Date.parse(first.at) - Date.parse(earlier?.at ?? "") < CHECKPOINTED_WITHIN_MS &&
      "The app also changed a few seconds earlier. The checkpoint may lack that change, so check the addresses in the preview.",
    isTruncated && "The history is too long to show when the change began, so you may need an earlier --to.",
  ];
  // The checkpoint must be older than the first change.
  const to = new Date(Date.parse(first.at) - 1).toISOString();
  const command = `patina region undo --region ${region} --to ${to}${flags} --dry-run`;
  return {
    text,
    isSuspect: agoMs <= RECENT_MS && !isRoutine,
    undo: { advice: lines.filter(Boolean).join("\n"), command },
  };
}

/** Returns the flags that select the rows to undo, and a sentence that explains what they cover. */
function selectionOf(
  run: readonly HistoryChange[],
  changes: readonly HistoryChange[],
  where: string,
  isRecent: boolean,
): readonly [flags: string, scope: string] {
  const ids = new Set(run.map(({ id }) => id));
  const newest = changes.find(({ id }) => ids.has(id));
  const until = ` --until ${newest?.at}`;
  // Without a --where flag for the app, the rows can be selected only by time.
  if (where === "")
    return [until, "It covers every app that changed at the same time, so add --where if the preview shows too much."];
  // One wrong DELETE usually hits many apps, and those that keep some machines show no other sign of it.
  if (isRecent && run.every(({ at, to }) => to === null && at === newest?.at))
    return [until, `It covers every app that this write changed. To limit it, add${where}.`];
  // The history misses writes to other columns, such as a scheduler's timestamp, and --until would leave such rows alone.
  if (newest === changes[0])
    return [where, `To include other apps that changed at the same time, replace --where with${until}.`];
  return [until + where, "To include other apps that changed at the same time, leave out --where."];
}

/**
 * Whether the removed machines were replaced at about the same time. A rolling deploy adds new machines to the region
 * before it removes the old ones, and a move adds the same machine to another region.
 */
function isReplaced(
  { history }: Pick<Explained, "history">,
  run: readonly HistoryChange[],
  startedState: string | undefined,
): boolean {
  const ids = new Set(run.map(({ id }) => id));
  const { region, at = "" } = run.at(-1) ?? {};
  return history.changes
    .filter((it) => Math.abs(Date.parse(it.at) - Date.parse(at)) <= DEPLOY_PAUSE_MS)
    .filter((it) => (it.region === region ? !ids.has(it.id) : ids.has(it.id)))
    .some((it) => effectOnEndpoint(it, startedState) === "added");
}

/** Whether the change gave the machine back the address that it had before its recent changes, as an undo does. */
function isRevert(change: HistoryChange, changes: readonly HistoryChange[]): boolean {
  const sinceMs = Date.parse(change.at) - RECENT_MS;
  const earliest = changes.findLast(
    ({ id, at, from }) => id === change.id && from !== null && Date.parse(at) >= sinceMs,
  );
  return earliest?.from?.address === change.to?.address;
}

/** Returns a `--where` flag that selects the app's rows, or "" if the region's tables use different app columns. */
function whereFlag(app: string, column: string | undefined): string {
  if (column === undefined) return "";
  return ` --where ${sqlWord(`${column === "app" ? column : `[${column}]`} = '${app.replaceAll("'", "''")}'`)}`;
}

/**
 * If a registrar or scheduler manages the changed row, returns advice on reverting the change at its source. The ids of
 * such rows begin with `WORKER/NAME/`, or with `k8s/CLUSTER/` for pods.
 */
function managerAdvice({ id, from }: HistoryChange): string | undefined {
  const worker = from?.worker ?? "";
  if (worker === "")
    return id.startsWith("k8s/") ? "roll it back in Kubernetes, from where a registrar copies the pods" : undefined;
  const [source = "", rest] = id.slice(worker.length + 1).split("/");
  if (!id.startsWith(`${worker}/`) || rest === undefined) return undefined;
  return WORKER_SOURCES.includes(source)
    ? `restore the service on ${printable(worker)}, whose registrar writes these rows (source: ${source})`
    : `deploy again through the scheduler that holds the lease ${printable(source)} on ${printable(worker)}`;
}
