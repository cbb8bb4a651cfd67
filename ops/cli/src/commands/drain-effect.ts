/**
 * Works out what a drain would break, so that `patina workers drain` and `patina region drain` can warn before they
 * act. A drain takes a worker's or a region's machines out of all endpoint lists. An app is "stranded" if that would
 * leave it without a healthy endpoint. Consul DNS names are checked separately, because they cover only one region.
 */
import type { PatinaClient } from "@patina/api/client";
import { appNameProblem } from "@patina/base";
import { CONSUL_DOMAIN } from "@patina/endpoints";
import { mapLimited } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { countDownOnTerminal } from "../operations/destructive.js";
import { targetFleetLine } from "../operations/target-fleet.js";
import { counted, note, type OutputFormat, print } from "../output.js";
import type { DrainTarget } from "./drain-app-effect.js";
import { DrainLookups } from "./drain-lookups.js";

export interface EffectFlags {
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly output: OutputFormat;
}

/**
 * The effect of a drain, as `-o json` prints it. Scripts take an empty list to mean that the drain is harmless, so a
 * list is null instead of empty if some apps could not be checked.
 */
export interface Effect {
  /** The apps that would be stranded. */
  readonly only_here: readonly string[] | null;
  /** The Consul DNS names that would stop resolving. */
  readonly consul_names: readonly string[] | null;
  /** The apps that could not be looked up, and the reason for the first failure. */
  readonly unchecked?: { readonly apps: readonly string[]; readonly checked: number; readonly reason: string };
}

const NAMED_MAX = 20;

export function withDryRunAndForce(command: Command, forceHelp: string): Command {
  return command
    .option(
      "--dry-run",
      "only show which apps would lose their last endpoint, and which Consul names would stop resolving",
    )
    .option("--force", forceHelp);
}

/**
 * Looks up each app, and computes the effect of draining all the targets together. `find` returns the agent to query,
 * which is a router or a worker.
 */
export async function predictDrainEffect(
  find: () => Promise<PatinaClient>,
  apps: readonly string[],
  ...drained: readonly DrainTarget[]
): Promise<Effect> {
  const validApps = apps.filter((app) => appNameProblem(app) === undefined);
  const lookups = new DrainLookups(find, drained);
  const stranded: string[] = [];
  const lostNames: string[] = [];
  const unchecked: string[] = [];
  await mapLimited(validApps, async (app) => {
    const effect = await lookups.check(app);
    if (effect === "unchecked") {
      unchecked.push(app);
      return;
    }
    if (effect.isStranded) stranded.push(app);
    lostNames.push(...effect.names);
  });
  if (unchecked.length === 0) return { only_here: stranded.sort(), consul_names: lostNames.sort() };
  return {
    only_here: stranded.length > 0 ? stranded.sort() : null,
    consul_names: lostNames.length > 0 ? lostNames.sort() : null,
    unchecked: { apps: unchecked.sort(), checked: validApps.length - unchecked.length, reason: lookups.firstFailure },
  };
}

export function printEffect({ output }: EffectFlags, drained: DrainTarget, effect: Effect): void {
  const harmless = `every app of ${drained.worker ?? drained.region} also runs elsewhere`;
  const lines = [...(effect.only_here?.length === 0 ? [harmless] : []), ...lossesOf(drained, effect)];
  print(output, { ...drained, ...effect }, () => `${lines.join("\n")}\n`);
}

/**
 * Prints a warning for each loss. On a terminal, a countdown then gives the operator time to cancel. Scripts continue
 * immediately.
 */
export async function warnOfLosses({ force }: EffectFlags, drained: DrainTarget, effect: Effect): Promise<void> {
  const losses = lossesOf(drained, effect);
  if (losses.length > 0) note(targetFleetLine());
  for (const loss of losses) note(`${pc.yellow("warning")} ${loss}`);
  if (losses.length > 0 && force !== true) await countDownOnTerminal("--force");
}

function lossesOf({ region }: DrainTarget, effect: Effect): string[] {
  const losses = strandedTexts(effect);
  const names = effect.consul_names ?? [];
  if (names.length > 0)
    losses.push(
      `${counted(names.length, "Consul name")} would stop resolving for clients in ${region}: ${listed(names)}. Only APP.query.${CONSUL_DOMAIN} fails over to other regions`,
    );
  return losses;
}

/** Describes the stranded and the unchecked apps. Returns an empty list if every app also runs elsewhere. */
export function strandedTexts({ only_here: apps, unchecked }: Effect): string[] {
  const stranded = apps?.length
    ? [`${counted(apps.length, "app")} ${apps.length === 1 ? "runs" : "run"} nowhere else: ${listed(apps)}`]
    : [];
  if (unchecked === undefined) return stranded;
  const share = `${unchecked.apps.length} of ${counted(unchecked.apps.length + unchecked.checked, "app")}`;
  return [
    ...stranded,
    `${share} could not be checked, and may run nowhere else: ${listed(unchecked.apps)} (${unchecked.reason})`,
  ];
}

function listed(names: readonly string[]): string {
  return names.slice(0, NAMED_MAX).join(", ") + (names.length > NAMED_MAX ? ", …" : "");
}
