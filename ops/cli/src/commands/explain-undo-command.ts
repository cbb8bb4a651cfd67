/**
 * Builds the command that `patina apps explain` suggests for reverting a run of harmful changes, and the advice that
 * goes with it. For example:
 *
 *     patina region undo --region iad --to 2026-12-22T14:31:59.999Z --where "app = 'web'" --dry-run
 *
 * An undo copies rows back from a checkpoint (a backup), which `--to` selects. `--where` limits the undo to one app's
 * rows, and `--until` leaves rows alone that were written after the given time.
 */
import { printable } from "@patina/base";
import { type HistoryChange, WORKER_SOURCES } from "@patina/endpoints";
import { shellQuoteSql } from "./suggestions.js";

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

export function undoStep(target: AppInRegion, toUndo: ChangesToUndo): NextStep {
  const { region, changes } = target;
  const beganMs = Date.parse(toUndo.oldest.at);
  const { flags, scope } = selectRows(target, toUndo);
  const lines = [...openingLines(toUndo), scope];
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

function openingLines({ newest, text }: ChangesToUndo): string[] {
  const ifMistake = `If the last change (${text}) was a mistake`;
  const adviceAtSource = adviceForManagedRow(newest);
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
function adviceForManagedRow({ id, from: rowBefore }: HistoryChange): string | undefined {
  const worker = rowBefore?.worker ?? "";
  if (worker === "")
    return id.startsWith("k8s/") ? "roll it back in Kubernetes, from where a registrar copies the pods" : undefined;
  const workerPrefix = `${worker}/`;
  if (!id.startsWith(workerPrefix)) return undefined;
  const [source = "", idAtSource] = id.slice(workerPrefix.length).split("/");
  if (idAtSource === undefined) return undefined;
  return WORKER_SOURCES.includes(source)
    ? `restore the service on ${printable(worker)}, whose registrar writes these rows (source: ${source})`
    : `deploy again through the scheduler that holds the lease ${printable(source)} on ${printable(worker)}`;
}
