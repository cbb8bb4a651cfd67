/**
 * Implements `patina region undo --region REGION --to TIME`, which reverts mistaken writes while the region keeps
 * running. It compares the selected rows with an earlier checkpoint, and writes the old values back as ordinary writes.
 * Without `--yes`, it only previews the difference, and prints the command that applies it.
 */
import { join } from "node:path";
import { AppError } from "@patina/base";
import { partsOfId } from "@patina/checkpoint";
import { shellWord } from "@patina/health";
import type { Action } from "@patina/backup";
import { removeOwnTempDirs, undoRegion } from "@patina/restore";
import { type Command, InvalidArgumentError } from "commander";
import { configDir } from "../../contexts/contexts.ts";
import { addFleetFlag, shellQuoteSql } from "../../help/suggestions.ts";
import { withDestructiveOptions, type DestructiveFlags, dryRunUnlessYes } from "../../operations/destructive.ts";
import { removeOnInterrupt } from "../../operations/interruption.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { collect, type CommonOptions, loadFleet, withCommon } from "../../options/options.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { checkpointArgument, parseTimeToMs } from "../../options/typed-times.ts";
import { counted, note, print } from "../../output.ts";
import {
  differenceText,
  eventOutcomeOfRewrite,
  failIfUnwritten,
  type RewriteFlags,
  rewriteOptions,
  withRewriting,
} from "../../steps/rewriting.ts";

interface UndoFlags extends CommonOptions, RewriteFlags, Omit<DestructiveFlags, "output"> {
  /** The checkpoint to compare with: its id, an absolute time, or `latest`. */
  readonly to: string;
  /** Writes after this time, in Unix milliseconds, are kept. */
  readonly until?: number;
  readonly table?: readonly string[];
  readonly where?: string;
  readonly only?: readonly Action[];
  readonly handoffs?: boolean;
  readonly ignoreOldMoves?: boolean;
  readonly includeDoubtful?: boolean;
}

/** Maps what happened to a row, as `--only` names it, to the write that undoes it. */
const UNDONE_BY = new Map<string, Action>([
  ["deleted", "insert"],
  ["changed", "update"],
  ["created", "delete"],
]);

const HELP = `
Every selected write since --to is undone, whether it was good or bad. Narrow the selection until it shows only the mistake.`;

export function addRegionUndo(region: Command): void {
  const command = withRegion(region.command("undo"))
    .description("revert rows to an earlier state while the region keeps running")
    .requiredOption("--to <time>", "a time before the mistake, a checkpoint id, or `latest`", checkpointArgument)
    .option("--until <time>", "do not revert rows that were written after this time (default: now)", parseTimeToMs)
    .option("--table <table>", "revert only this table (repeatable)", collect)
    .option(
      "--where <sql>",
      "revert only rows that match this SQL condition now, or matched it at --to",
      singleCondition,
    )
    .option(
      "--only <what>",
      "revert only rows that were `deleted`, `changed` or `created` since --to (repeatable)",
      actionsOf,
    )
    .option("--handoffs", "also revert rows that have since been transferred to another worker")
    .option("--include-doubtful", "also bring back rows that may have been deleted after --until")
    .option("--ignore-old-moves", "continue even if the region may have forgotten machine moves made since --to");
  withDestructiveOptions(withCommon(withRewriting(command)), { needsYes: true })
    .addHelpText("after", HELP)
    .action(passRegionTo(undo));
}

/** Rejects a second `--where`. Commander would drop the first condition, and so revert more rows than intended. */
function singleCondition(text: string, before: string | undefined): string {
  if (before !== undefined) throw new InvalidArgumentError("Give one condition, and join its parts with AND.");
  return text;
}

function actionsOf(text: string, before: readonly Action[] = []): Action[] {
  const action = UNDONE_BY.get(text);
  if (action === undefined) throw new InvalidArgumentError("It must be deleted, changed or created.");
  return [...before, action];
}

async function undo(region: string, flags: UndoFlags): Promise<void> {
  const { to, until: untilMs, table: tables, where, only = [...UNDONE_BY.values()] } = flags;
  assertUntilFollowsTo(flags);
  const fleet = await loadFleet(flags);
  const auditSubject = [`to ${to}`, ...(tables ?? [])];
  if (where !== undefined) auditSubject.push(`where ${where}`);
  const auditEvent = new CommandAuditEvent(fleet, region, "undo", auditSubject.join(", "));
  const request = {
    fleet,
    region,
    to,
    untilMs,
    tables,
    where,
    actions: only,
    mayHandOver: flags.handoffs === true,
    ignoresOldMoves: flags.ignoreOldMoves === true,
    includesDoubtful: flags.includeDoubtful === true,
    notesDir: join(configDir(), "undos"), // Where this workstation records unfinished undos.
    ...rewriteOptions(dryRunUnlessYes(flags), auditEvent),
  };
  removeOnInterrupt(removeOwnTempDirs);
  const result = await auditEvent.runAndRecordOutcome(async () => undoRegion(request), eventOutcomeOfRewrite);
  reportResult(region, flags, result);
}

/** Prints the difference, and after a preview also what to do next. */
function reportResult(region: string, flags: UndoFlags, result: Awaited<ReturnType<typeof undoRegion>>): void {
  const { to } = flags;
  const { checkpoint, takenAt, until, changes, written: wasApplied } = result;
  print(flags.output, result, () => {
    const end = `${counted(changes, "row")} ${wasApplied ? "written" : "to write"}\n`;
    return `${region} compared with ${checkpoint}, taken ${takenAt}\n${differenceText(result)}${end}`;
  });
  const hasDoubts = result.counts.some(({ outcome }) => outcome === "doubtful");
  if (hasDoubts)
    note(
      "The region no longer knows whether the doubtful rows were deleted before or after --until. Check them, and add --include-doubtful to bring them back.",
    );
  // Even an applied undo may have left some rows unwritten, which fails the command.
  if (wasApplied) return failIfUnwritten(result);
  if (changes > 0) {
    // By the next run, `latest` could be a newer checkpoint.
    const command = commandLineToApply(region, { ...flags, to: to === "latest" ? checkpoint : to }, until);
    return note(`Nothing was changed. To write this difference and keep all later writes, run:\n  ${command}`);
  }
  // A checkpoint that is older than --to cannot bring back rows that were written in between. If --to is not a
  // time, it parses as NaN, and nothing is printed.
  if (!hasDoubts && Date.parse(to) > Date.parse(takenAt))
    note(
      `There is nothing to undo. The checkpoint lacks rows that were written between ${takenAt} and ${to}, so write those again yourself. An app's history shows its former machines and their addresses.`,
    );
}

function assertUntilFollowsTo({ to, until: untilMs }: UndoFlags): void {
  if (untilMs === undefined) return;
  // `to` is a checkpoint id, which contains its time, or a time. `latest` parses as NaN, and so passes this check.
  const toMs = partsOfId(to)?.takenAtMs ?? Date.parse(to);
  if (untilMs < toMs) {
    const hint = "--to is a time before the mistake, and --until a time after it.";
    throw new AppError("bad-request", "--until is earlier than --to", { hint });
  }
}

/**
 * Builds the command that applies the previewed undo. It uses absolute times, because "10 minutes ago" would mean a
 * later time in the next run.
 */
function commandLineToApply(region: string, flags: UndoFlags, until: string): string {
  const { to, table = [], where, only = [], absentOwners, reason } = flags;
  const words = ["patina", "region", "undo", "--region", region];
  for (const name of table) words.push(`--table ${shellWord(name)}`);
  if (where !== undefined) words.push(`--where ${shellQuoteSql(where)}`);
  for (const [what, action] of UNDONE_BY) if (only.includes(action)) words.push(`--only ${what}`);
  if (flags.handoffs === true) words.push("--handoffs");
  if (flags.includeDoubtful === true) words.push("--include-doubtful");
  if (flags.ignoreOldMoves === true) words.push("--ignore-old-moves");
  if (absentOwners !== "refuse") words.push(`--absent-owners ${absentOwners}`);
  if (reason !== undefined) words.push(`--reason ${shellWord(reason)}`);
  words.push(`--to ${to} --until ${until} --yes`);
  return addFleetFlag(words.join(" "), flags);
}
