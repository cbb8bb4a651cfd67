/**
 * Implements `patina region retire`, which removes a stopped region from the fleet. It normally takes two runs:
 *
 * 1. `distrustRegion` takes the region out of the fleet directory. It writes new join bundles for the routers, which
 *    make them stop trusting the region's CA.
 * 2. Once the routers have installed those, `removeApps` removes the region's apps from the global index.
 *
 * `retire` works out which run is due. It skips the first if there is no fleet directory, or if the routers already
 * distrust the region.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import {
  findRouter,
  type Fleet,
  GLOBAL_CLUSTER,
  latestHeartbeats,
  mapLimited,
  useCaller,
  waitUntil,
} from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";
import type { Command } from "commander";
import { pc } from "../../colours.ts";
import { openMatchingFleetDir } from "../../contexts/fleet-dir.ts";
import { confirmOrReportDryRun, withDestructiveOptions, type DestructiveFlags } from "../../operations/destructive.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { withJoinBundleOptions } from "../../options/dir-option.ts";
import { type CommonOptions, loadFleet, withCommon } from "../../options/options.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { counted, note, print, seconds } from "../../output.ts";
import type { BundleFlags } from "./delivery.ts";

type ForgetFlags = BundleFlags & DestructiveFlags;

/** Retiring can be slow, because a region may have a million rows in the index. */
const RETIRE_TIMEOUT_MS = 600_000;
/** How long to wait for a router to stop trusting the region. It reloads its files within two seconds. */
const DISTRUSTED_WITHIN_MS = 6000;
const PROBE_TIMEOUT_MS = 2000;

export function addRegionRetire(region: Command): void {
  withDestructiveOptions(withJoinBundleOptions(withCommon(withRegion(region.command("retire")))))
    .description(
      "remove a stopped region; run it once to update the routers' join bundles, and again to remove the region's apps",
    )
    .action(passRegionTo(retire));
}

async function retire(region: string, flags: CommonOptions & ForgetFlags): Promise<void> {
  const fleet = await loadFleet({ ...flags, worksAtRouters: true });
  const dir = await openMatchingFleetDir(fleet, flags.dir);
  // Join bundles can only be written from a fleet directory, so an operator without one skips the first run.
  if (dir === undefined) return removeApps(fleet, region, flags, { hasNewBundles: false });
  const isSecondRun = !dir.read().regions.includes(region);
  if (isSecondRun) return removeApps(fleet, region, flags, { hasNewBundles: true });
  // If the operator has already removed the region's CA from the routers by hand, no join bundles are needed.
  const router = await findRouter(fleet);
  const isDistrustedByHand = (await isTrusted(router, region)) === false;
  if (isDistrustedByHand) return removeApps(fleet, region, flags, { hasNewBundles: false });
  await assertStopped(fleet, dir, region);
  await distrustRegion(dir, region, flags);
}

async function assertStopped(fleet: Fleet, dir: FleetDir, region: string): Promise<void> {
  const { isReachableFromRouter } = await import("@patina/restore");
  const respondsToRouters = await isReachableFromRouter(fleet, region);
  const running = await runningAgentNames(dir, region, fleet);
  if (running.length > 0 || respondsToRouters === true) {
    const who =
      running.length > 0
        ? `${running.join(", ")} still running`
        : "it responds to the routers, although this host cannot reach it";
    throw new AppError("bad-request", `region ${region} may still publish: ${who}`, {
      hint: "Nothing was changed. Stop its agents first: ops/guide/operate/regions.md#retiring-a-region.",
    });
  }
}

/** Whether the router still trusts the region's CA. Returns undefined if the router does not report that. */
async function isTrusted(router: PatinaClient, region: string): Promise<boolean | undefined> {
  return (await router.call(API.listRegions)).regions.find((it) => it.region === region)?.trusted;
}

/** Names the region's agents that still respond, among those in the directory and in the discovered fleet. */
async function runningAgentNames(dir: FleetDir, region: string, discoveredFleet: Fleet): Promise<string[]> {
  if (region === GLOBAL_CLUSTER) throw new AppError("bad-request", "the global tier cannot be retired");
  dir.read(region); // Throws if the directory has no such region.
  const listed = dir.agents();
  useCaller(listed, process.env);
  const agents = [...(discoveredFleet.regions[region] ?? []), ...(listed.regions[region] ?? [])];
  const agentByApi = new Map(agents.map((it) => [it.api, it]));
  const answers = await mapLimited([...agentByApi.values()], async ({ name, api }) => {
    const client = new PatinaClient(api, { timeoutMs: PROBE_TIMEOUT_MS });
    const liveness = await client.call(API.getLiveness).catch(() => undefined);
    return liveness?.cluster === region ? [name] : [];
  });
  return answers.flat();
}

/** The first run, which takes the region out of the directory and creates the routers' new join bundles. */
async function distrustRegion(dir: FleetDir, region: string, flags: ForgetFlags): Promise<void> {
  const hosts = dir.read().machines.filter(({ cluster }) => cluster === region);
  const plan = [
    `write join bundles that make the routers reject ${region}`,
    `take its ${counted(hosts.length, "host")} off the list in ${dir.dir}`,
  ];
  if (!(await confirmOrReportDryRun(flags, plan))) return;
  const revertCommand = `patina region add --region ${region}`;
  const auditEvent = new CommandAuditEvent(dir.agents(), GLOBAL_CLUSTER, "forget", `region ${region}`);
  await auditEvent.begin(`No host has changed. \`${revertCommand}\` makes sure that the directory lists the region.`);
  await auditEvent.runAndRecordOutcome(async () => {
    const routers = dir.retire(region).machines.filter(({ cluster }) => cluster === GLOBAL_CLUSTER);
    const { distributeBundles } = await import("./delivery.ts");
    await distributeBundles(dir, routers, flags);
  });
  note(
    pc.dim(
      `  patina region retire --region ${region}     # once the routers have joined\n  ${revertCommand}        # reverts this step`,
    ),
  );
}

/**
 * The second run, which removes the region's apps from the index. `hasNewBundles` means that the first run has created
 * join bundles, which the routers may have installed only just now, or not at all.
 */
async function removeApps(
  fleet: Fleet,
  region: string,
  flags: CommonOptions & DestructiveFlags,
  { hasNewBundles }: { readonly hasNewBundles: boolean },
): Promise<void> {
  const router = await findRouter(fleet);
  if (hasNewBundles) await waitUntil(async () => (await isTrusted(router, region)) !== true, DISTRUSTED_WITHIN_MS);
  const known = (await router.call(API.listRegions)).regions.find((it) => it.region === region);
  if (known === undefined) throw new AppError("region-unknown", `there is no region ${region}`);
  const { ageMs } = (await latestHeartbeats(fleet.global))?.get(region) ?? known;
  const plan = [
    `remove ${region} and its ${counted(known.apps, "app")} from the index; the routers last heard from it ${seconds(ageMs)} ago`,
    "answer `absent` for the apps that ran only there",
  ];
  if (!(await confirmOrReportDryRun(flags, plan))) return;
  const done = await router
    .call(API.retireRegion, { path: { region }, timeoutMs: RETIRE_TIMEOUT_MS })
    .catch((thrown: unknown) => {
      const { code, message } = asAppError(thrown);
      // A router refuses to retire a region that it still trusts.
      const mayLackNewBundle = hasNewBundles && code === "bad-request";
      if (!mayLackNewBundle) throw thrown;
      throw new AppError(code, message, {
        hint: "Install the routers' new join bundles first. `patina fleet renew --global` writes them.",
      });
    });
  print(flags.output, done, () => `${region} is retired: ${counted(done.apps, "app")} left the index\n`);
}
