/**
 * Holds the options and output that `patina region undo` and `patina salvage replay` share. Both commands do a
 * "rewrite": they compare saved rows with a running cluster, and write the differences back as ordinary writes. Each
 * differing row has an outcome, which says how it is written or why it is left alone.
 */
import { EXIT } from "@patina/base";
import { ABSENT_OWNERS, type Difference, type Outcome, type RewriteOptions, type ShownRow } from "@patina/restore";
import { systemNow } from "@patina/system";
import { type Command, InvalidArgumentError, Option } from "commander";
import { pc } from "../colours.ts";
import { type DestructiveFlags, confirmUnlessDryRun } from "../operations/destructive.ts";
import type { CommandAuditEvent } from "../operations/operation.ts";
import { counted, note, renderTable } from "../output.ts";

export interface RewriteFlags {
  /** A row is normally written through the host that owns it. This says what to do if that host is down. */
  readonly absentOwners: RewriteOptions["absentOwners"];
  readonly show: number;
}

const SHOWN = 10;
const SHOWN_CHARACTERS_MAX = 100;
const PROGRESS_EVERY_MS = 2000;

const MEANINGS: Readonly<Record<Outcome, string>> = {
  insert: "missing rows return",
  update: "rows get the saved values",
  delete: "rows are deleted",
  earlier: "left alone: last written before the time of --to",
  newer: "left alone: changed meanwhile",
  doubtful: "left alone: may have been deleted after --until; see --include-doubtful",
  moved: "left alone: moved from or to another region",
  registered: "left alone: a running registrar or scheduler holds their lease; change them through it",
  "handed-over": "left alone: another worker owns them now; see --handoffs",
  "owner-absent": "not written: their owner does not answer; see --absent-owners",
  refused: "not written: refused",
};

export function withRewriting(command: Command): Command {
  const absent = new Option(
    "--absent-owners <how>",
    "what to do if a row's owner is down or gone: write nothing (refuse), skip its rows, or write them through another agent (stand-in)",
  );
  return command
    .addOption(absent.choices(ABSENT_OWNERS).default("refuse"))
    .option("--show <rows>", "the maximum number of rows to show per table and outcome", rowsOf, SHOWN);
}

function rowsOf(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("It must be a number of rows, such as 100.");
  return Number(text);
}

/** Connects a rewrite to the terminal. Once the plan is confirmed, the start of `event` goes into the audit log. */
export function rewriteOptions(flags: RewriteFlags & DestructiveFlags, event: CommandAuditEvent): RewriteOptions {
  const { absentOwners, show, dryRun } = flags;
  const confirm = async ({ counts }: Difference): Promise<void> => {
    const written = counts.filter(({ outcome }) => ["insert", "update", "delete"].includes(outcome));
    const plan = written.map(({ outcome, rows, table }) => `${outcome} ${counted(rows, "row")} of ${table}`);
    // A dry run records no event. Returning does not cancel the rewrite, but `mayWrite` below keeps it from writing.
    if (!(await confirmUnlessDryRun(flags, plan.length === 0 ? ["write no row"] : plan))) return;
    await event.begin("The rows that were already written are kept. Run the command again to write the rest.");
  };
  const say = (message: string): void => note(pc.dim(message));
  let lastPrintedMs = -Infinity;
  const onProgress = (rows: number, total: number): void => {
    if (rows < total && systemNow().monotonicMs - lastPrintedMs < PROGRESS_EVERY_MS) return;
    lastPrintedMs = systemNow().monotonicMs;
    say(`sent ${rows} of ${total}`);
  };
  return { mayWrite: dryRun !== true, absentOwners, shownMax: show, confirm, say, onProgress };
}

export function eventOutcomeOfRewrite({ changes, unwritten }: Difference): {
  outcome: "done" | "failed";
  detail: string;
} {
  const written = `${counted(changes, "row")} written`;
  return unwritten === 0
    ? { outcome: "done", detail: written }
    : { outcome: "failed", detail: `${written}, ${unwritten} not` };
}

export function differenceText({ counts, shown }: Difference): string {
  if (counts.length === 0) return "no row differs\n";
  const rows = shown.map((row) => [
    row.table,
    Object.values(row.key).join(", "),
    row.owner,
    row.outcome,
    changeText(row),
  ]);
  const sums = counts.map(({ table, outcome, rows: count }) => [table, outcome, count, MEANINGS[outcome]]);
  const first = rows.length === 0 ? "" : `${renderTable(["table", "key", "owner", "outcome", "values"], rows)}\n`;
  return first + renderTable(["table", "outcome", "rows", "meaning"], sums);
}

/**
 * Formats a row's differing columns as `name: present → wanted`. A side on which the row does not exist is null, and is
 * left out. A `detail` from the rewrite is shown instead, if there is one.
 */
function changeText({ key, present, wanted, detail }: ShownRow): string {
  const states = [present, wanted].filter((state) => state !== null);
  const text = Object.keys(states[0] ?? {})
    .filter((name) => !Object.hasOwn(key, name))
    .map((name) => `${name}: ${states.map((state) => JSON.stringify(state[name])).join(" → ")}`)
    .join(", ");
  return detail ?? (text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text);
}

/**
 * Sets a failing exit status if some rows could not be written. Rows that were skipped because of a newer write do not
 * count.
 */
export function failIfUnwritten({ unwritten }: Difference): void {
  if (unwritten === 0) return;
  note(`${counted(unwritten, "row")} could not be written. Remove the cause, and run the same command again.`);
  process.exitCode = EXIT.findings;
}
