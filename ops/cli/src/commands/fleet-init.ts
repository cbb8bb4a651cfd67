/**
 * Implements `patina fleet init` and `patina region add`, which create or update the fleet directory on the operator's
 * workstation. The directory holds a CA for the global tier and for each region, the key for checkpoints (backups), and
 * the `FleetPlan`, which has the settings and the list of hosts (`machines`).
 *
 * The commands first validate everything, then write the directory, and finally tell the operator what to do next. No
 * host is contacted: hosts receive the settings later, in their join bundles.
 */
import { AppError } from "@patina/base";
import { openObjectStore, type RetentionName } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { FleetDir, type FleetPlan } from "@patina/provisioning";
import { note } from "../output.js";
import { checkRegionNames, checkDns, checkRegister, locationIn, variableOf } from "./fleet-init-flags.js";
import { noteNextSteps, noteOtherStore, noteRelistedHosts } from "./fleet-init-notes.js";
import { type KeyFlags, keyForInit, makeKeyCurrent } from "./fleet-store-key.js";
import { regionMissing } from "./region-option.js";

export interface InitFlags extends KeyFlags {
  readonly region?: readonly string[];
  readonly dir: string;
  readonly checkpoints?: string;
  readonly retention?: RetentionName | "none";
  readonly location: readonly string[];
  /** A standalone fleet has one region, and no routers (the global servers that index where apps run). */
  readonly standalone?: boolean;
  /** Here and in the next two fields, false comes from the flag's `--no-` form, and removes the setting. */
  readonly dns?: string | false;
  readonly register?: string | false;
  readonly env?: readonly string[] | false;
}

/**
 * Adds regions to an existing fleet. Throws `fleet-unknown` if the directory has none, so that a wrong `--dir` does not
 * create a second fleet.
 */
export async function addRegions(flags: InitFlags): Promise<void> {
  new FleetDir(flags.dir).read();
  await init(flags);
}

export async function init(flags: InitFlags): Promise<void> {
  const { region: regions = [], dir, checkpoints, retention, location, standalone, dns, register } = flags;

  // Validate the flags on their own.
  if (typeof dns === "string") checkDns(dns);
  if (typeof register === "string") await checkRegister(register);
  if (checkpoints !== undefined) openObjectStore(checkpoints); // This only validates the URL.
  checkRegionNames(regions);

  // Validate them against the existing fleet, if there is one.
  const fleet = new FleetDir(dir);
  if (fleet.isNew && regions.length === 0) throw regionMissing(false);
  const locations = Object.fromEntries(location.map((text) => locationIn(text, regions)));
  const before = fleet.isNew ? undefined : fleet.read();
  const settings = { checkpoints, retention, locations, standalone, dns, register };
  fleet.planWith(regions, settings); // Rejects invalid settings before anything is written.
  if (before !== undefined) checkSecondRegion(before, regions);
  const variables = flags.env === undefined ? undefined : updatedVariables(fleet, flags.env);
  const key = await keyForInit(fleet, before, flags);

  // Write the directory. The key is saved first, so that an interruption cannot leave a fleet that appears to use no
  // key. It becomes the current key only once the settings name its store.
  if (key !== undefined) fleet.keys.prepare(key.store, key.ring);
  if (variables !== undefined) fleet.writeVariables(variables);
  const after = await fleet.init(regions, settings);
  if (before !== undefined) noteRelistedHosts(before, after);
  if (key !== undefined) makeKeyCurrent(fleet, key, flags);

  if (after.machines.length > 0) noteOtherStore(before?.checkpoints, checkpoints);
  noteNextSteps(fleet, after, flags);
}

/**
 * Checks that a formerly standalone fleet is ready for a second region. Its workers report other regions' apps as
 * absent until a router has contacted them. A router that is listed in the directory may not be running yet, so the
 * operator is warned even then.
 */
function checkSecondRegion(
  { regions, existing_regions: regionsOlderThanRouters, machines: hosts }: FleetPlan,
  added: readonly string[],
): void {
  const [onlyRegion = "", ...others] = regions;
  const wasStandalone = others.length === 0 && regionsOlderThanRouters?.includes(onlyRegion) === true;
  const addsAnotherRegion = added.some((region) => region !== onlyRegion);
  if (!wasStandalone || !addsAnotherRegion) return;
  const hasRouter = hosts.some(({ cluster }) => cluster === GLOBAL_CLUSTER);
  if (!hasRouter) {
    throw new AppError("bad-request", `${onlyRegion} ran standalone, and a second region needs routers`, {
      hint: "Add routers first: `patina fleet add router-1 --global --address HOST --ssh`.",
    });
  }
  note(
    `Before you start apps in the new region, check that \`patina status\` shows the routers as ready. Until a router has reached ${onlyRegion}, its workers report those apps as absent.`,
  );
}

/** `--no-env` clears the saved variables, and `--env` adds to them. */
function updatedVariables(fleet: FleetDir, env: readonly string[] | false): Record<string, string> {
  if (env === false) return {};
  return { ...fleet.variables(), ...Object.fromEntries(env.map(variableOf)) };
}
