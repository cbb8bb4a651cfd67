/** `patina region drain|resume`: sends a region's traffic to the other regions, and back. */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { recorded } from "../operations/operation.js";
import { note, print } from "../output.js";
import { drainWith, orderingAgent, strandedApps, strandedText, type WaitFlags, withWait } from "./draining.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";
import { inRegion, withRegion } from "./region-option.js";

interface DrainFlags extends CommonOptions, WaitFlags {
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

/** A region may have a million apps. */
const LIST_TIMEOUT_MS = 60_000;

export function addRegionDrain(region: Command): void {
  recorded(withWait(withCommon(withRegion(region.command("drain")))))
    .description("send a region's traffic to the other regions")
    .option("--force", "also if apps run nowhere else; they then have no endpoints")
    .option("--dry-run", "only name the apps that run nowhere else")
    .action(inRegion(drain));
  recorded(withCommon(withRegion(region.command("resume"))))
    .description("give a drained region its traffic back")
    .action(inRegion(resume));
}

async function drain(region: string, options: DrainFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const agent = await orderingAgent(fleet, region);
  const { apps } = await agent.call(API.listRegionApps, { timeoutMs: LIST_TIMEOUT_MS });
  const names = apps.map(({ app }) => app);
  const stranded = await strandedApps(fleet, names, (endpoint) => endpoint.region === region);
  const found = { only_here: stranded ?? null };
  if (options.dryRun === true) {
    const text = stranded?.length === 0 ? `every app of ${region} also runs elsewhere` : strandedText(stranded);
    return print(options.output, { region, ...found }, () => `${text}\n`);
  }
  if (stranded?.length !== 0) {
    if (options.force !== true) {
      throw new AppError(
        stranded === undefined ? "agent-unreachable" : "bad-request",
        `${region} is not drained: ${strandedText(stranded)}`,
        {
          hint:
            stranded === undefined
              ? "Check `patina status`, and that you have a credential for the global tier. Or add --force."
              : "Start such apps in another region first, or add --force to leave them without endpoints.",
        },
      );
    }
    note(`${pc.yellow("warning")} ${strandedText(stranded)}`);
  }
  const state = await drainWith(async (how) => agent.call(API.drainRegion, how), options);
  print(options.output, { ...state, ...found }, () => `${region} is drained\n`);
}

async function resume(region: string, options: CommonOptions): Promise<void> {
  const agent = await orderingAgent(await fleetOf(options), region);
  const state = await agent.call(API.resumeRegion);
  print(options.output, state, () => `${region} gets traffic again\n`);
}
