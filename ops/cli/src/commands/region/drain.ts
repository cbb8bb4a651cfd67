/**
 * Implements `patina region drain` and `patina region resume`. Unless `--force` is given, a drain is rejected if some
 * app runs nowhere else, or if that cannot be checked.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { findFleetAgent } from "@patina/operator";
import type { Command } from "commander";
import { withAuditLogging } from "../../operations/operation.ts";
import { type CommonOptions, loadFleet, withCommon } from "../../options/options.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { print } from "../../output.ts";
import {
  type Effect,
  type EffectFlags,
  predictDrainEffect,
  printEffect,
  strandedTexts,
  warnOfLosses,
  withDryRunAndForce,
} from "../../steps/drain-effect.ts";
import { drainAndWaitIfAsked, wellConnectedAgent, type WaitFlags, withWait } from "../../steps/draining.ts";
import { localAppsForPreview } from "../../steps/local-app-losses.ts";

type DrainFlags = CommonOptions & WaitFlags & EffectFlags;

/** Listing can be slow, because a region may have a million apps. */
const LIST_TIMEOUT_MS = 60_000;

export function addRegionDrain(region: Command): void {
  const forceHelp = "drain even if some apps are local or run nowhere else, and skip the countdown on a terminal";
  withDryRunAndForce(withAuditLogging(withWait(withCommon(withRegion(region.command("drain"))))), forceHelp)
    .description("send a region's traffic to the other regions")
    .action(passRegionTo(drain));
  withAuditLogging(withCommon(withRegion(region.command("resume"))))
    .description("send traffic to a drained region again")
    .action(passRegionTo(resume));
}

async function drain(region: string, options: DrainFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const agent = await wellConnectedAgent(fleet, region);
  const { apps } = await agent.call(API.listRegionApps, { timeoutMs: LIST_TIMEOUT_MS });
  const names = apps.map(({ app }) => app);
  const sources = { find: async () => findFleetAgent(fleet), localApps: [await localAppsForPreview(agent)] };
  const effect = await predictDrainEffect(sources, names, { region });
  if (options.dryRun === true) return printEffect(options, { region }, effect);
  if (options.force !== true) assertAppsRunElsewhere(region, effect);
  await warnOfLosses(options, { region }, effect);
  const state = await drainAndWaitIfAsked(agent, async (how) => agent.call(API.drainRegion, how), options);
  print(options.output, { ...state, ...effect }, () => `${region} is drained\n`);
}

function assertAppsRunElsewhere(region: string, effect: Effect): void {
  if (effect.only_here?.length === 0) return;
  const message = `${region} is not drained: ${strandedTexts(effect).join("; ")}`;
  if (effect.only_here === null)
    throw new AppError("agent-unreachable", message, {
      hint: "Check `patina status`, and that you have a credential for the global tier. Or add --force.",
    });
  const hasLocalApp = effect.local_apps?.some((it) => it.stranded_in.length > 0) === true;
  throw new AppError("bad-request", message, {
    hint: hasLocalApp
      ? `No other region can serve a local app to clients in ${region}. Add --force to leave these apps without endpoints.`
      : "Start such apps in another region first, or add --force to leave them without endpoints.",
  });
}

async function resume(region: string, options: CommonOptions): Promise<void> {
  const agent = await wellConnectedAgent(await loadFleet(options), region);
  const state = await agent.call(API.resumeRegion);
  print(options.output, state, () => `${region} gets traffic again\n`);
}
