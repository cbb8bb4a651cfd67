/**
 * Gives all destructive commands the same safeguards. These are the commands that delete rows, revoke credentials or
 * cut off hosts. Each one first prints its plan to standard error, and stops there with `--dry-run`. On a terminal, it
 * then counts down so that the operator can cancel, unless `--yes` is given. A command with `needsYes` is stricter:
 * without `--yes`, it stops after the plan.
 *
 * A question instead of the countdown would hang a script that happens to have a terminal. `askOnTerminal` is
 * therefore only for a command that is normally harmless, and has found that it would cut off clients.
 */
import { createInterface } from "node:readline/promises";
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import type { Command } from "commander";
import { pc, withColours } from "../colours.ts";
import { note, type OutputFormat, printJson } from "../output.ts";
import { setInterruptMessage } from "./interruption.ts";
import { type OperationFlags, withAuditLogging } from "./operation.ts";
import { targetFleetLine } from "./target-fleet.ts";

const COUNTDOWN_SECONDS = 10;
const ANSWER_WITHIN_MS = 60_000;

// What Ctrl-C prints (through `setInterruptMessage`) before and after the command has begun to carry out its plan.
const UNCHANGED = "Nothing was changed.";
const UNDER_WAY =
  "Agents will finish the requests that they have received, which `patina events` shows. Run the command again to do the rest.";

export interface DestructiveFlags extends OperationFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly output?: OutputFormat;
}

interface Rule {
  /** Without `--yes`, the command only shows its plan. */
  readonly needsYes?: true;
  /** The command is destructive only with this flag, such as `prune`. */
  readonly onlyWith?: string;
  /** What else `--yes` does, for the help. */
  readonly alsoConfirms?: string;
}

/** Adds `--dry-run`, `--yes` and `--reason`. */
export function withDestructiveOptions(command: Command, { needsYes, onlyWith, alsoConfirms }: Rule = {}): Command {
  const when = onlyWith === undefined ? "" : `with --${onlyWith}: `;
  const yes = needsYes
    ? "apply the plan; without this flag, nothing is changed"
    : `${when}skip the countdown on a terminal`;
  return withAuditLogging(command)
    .option("--dry-run", `${when}show the plan without changing anything`)
    .option("--yes", alsoConfirms === undefined ? yes : `${alsoConfirms}; ${yes}`)
    .hook("preAction", (_, acting) => {
      const flags = acting.optsWithGlobals();
      if (onlyWith === undefined || flags[onlyWith] === true) return setInterruptMessage(UNCHANGED);
      // The command has no dry run in this mode. Ignoring the flag would make changes that the user meant only to
      // preview.
      if (flags["dryRun"] === true)
        throw new AppError("bad-request", `--dry-run works only with --${onlyWith}`, { hint: UNCHANGED });
    });
}

/** Treats a missing `--yes` as `--dry-run`, for commands that are defined with `needsYes`. */
export function dryRunUnlessYes<Flags extends DestructiveFlags>(flags: Flags): Flags & { readonly dryRun: boolean } {
  return { ...flags, dryRun: flags.dryRun === true || flags.yes !== true };
}

/**
 * Prints the plan, counts down if necessary, and returns whether to proceed. Use it for commands that print their own
 * result in a dry run.
 */
export async function confirmUnlessDryRun(
  { dryRun, yes }: DestructiveFlags,
  plan: readonly string[],
): Promise<boolean> {
  note([targetFleetLine(), pc.bold("Plan:"), ...plan.map((line) => `  ${line}`)].join("\n"));
  if (dryRun === true) return false;
  if (yes !== true) await countDownOnTerminal("--yes");
  setInterruptMessage(UNDER_WAY);
  return true;
}

/**
 * Like `confirmUnlessDryRun`, for commands whose dry run has no result other than the plan. With `-o json`, a dry run
 * prints the plan as JSON.
 */
export async function confirmOrReportDryRun(flags: DestructiveFlags, plan: readonly string[]): Promise<boolean> {
  if (await confirmUnlessDryRun(flags, plan)) return true;
  if (flags.output === "json") printJson({ dry_run: true, plan }, 2);
  note(UNCHANGED);
  return false;
}

export function isOnTerminal(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY;
}

/** Throws `bad-request` unless the operator agrees. Without a terminal, it asks nothing. */
export async function askOnTerminal(question: string): Promise<void> {
  if (!isOnTerminal()) return;
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  // Ctrl-C and Ctrl-D reject the promise too.
  const answer = await terminal.question(`${question} [y/N] `, { signal }).catch(() => "");
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim()))
    throw new AppError("bad-request", "the change was not confirmed", {
      hint: `${UNCHANGED} --yes skips the question.`,
    });
}

/** `skippedBy` is the flag that skips the countdown, such as `--yes`. */
export async function countDownOnTerminal(skippedBy: string): Promise<void> {
  if (!isOnTerminal()) return;
  for (let left = COUNTDOWN_SECONDS; left > 0; left--) {
    const text = `${pc.yellow(`This starts in ${left} s.`)} Ctrl-C cancels it, and ${skippedBy} skips the wait. `;
    process.stderr.write(`\r${withColours(text)}`);
    await delay(1000);
  }
  process.stderr.write("\n");
}
