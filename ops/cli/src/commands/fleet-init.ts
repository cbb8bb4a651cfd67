/**
 * Implements `patina fleet init` and `patina region add`, which create or update the fleet directory on the operator's
 * workstation. The directory holds a CA for the global tier and for each region, the key for checkpoints (backups), and
 * the `FleetPlan`, which has the settings and the list of hosts (`machines`).
 *
 * The commands first validate everything, then write the directory, and finally tell the operator what to do next. No
 * host is contacted: hosts receive the settings later, in their join bundles.
 */
import { resolve } from "node:path";
import { AppError } from "@patina/base";
import { openObjectStore, type RetentionName } from "@patina/checkpoint";
import { shellWord } from "@patina/health";
import { GLOBAL_CLUSTER, isSameStore } from "@patina/operator";
import { FleetDir, type FleetPlan } from "@patina/provisioning";
import { pc } from "../colours.js";
import { note } from "../output.js";
import { checkRegionNames, checkDns, checkRegister, locationIn, variableOf } from "./fleet-init-flags.js";
import { type KeyFlags, keyForInit, makeKeyCurrent } from "./fleet-store-key.js";
import { regionMissing } from "./region-option.js";

export interface InitFlags extends KeyFlags {
  readonly region?: readonly string[];
  readonly dir: string;
  readonly checkpoints?: string;
  readonly retention?: RetentionName | "none";
  readonly location: readonly string[];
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
  if (typeof dns === "string") checkDns(dns);
  if (typeof register === "string") await checkRegister(register);
  if (checkpoints !== undefined) openObjectStore(checkpoints); // This only validates the URL.
  checkRegionNames(regions);
  const fleet = new FleetDir(dir);
  if (fleet.isNew && regions.length === 0) throw regionMissing(false);
  const locations = Object.fromEntries(location.map((text) => locationIn(text, regions)));
  const before = fleet.isNew ? undefined : fleet.read();
  const settings = { checkpoints, retention, locations, standalone, dns, register };
  fleet.planWith(regions, settings); // Rejects invalid settings before anything is written.
  if (before !== undefined) checkSecondRegion(before, regions);
  const variables = flags.env === undefined ? undefined : updatedVariables(fleet, flags.env);
  const key = await keyForInit(fleet, before, flags);

  // The key is saved first. Otherwise an interruption could leave a fleet that appears to use no key.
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
  { regions, existing_regions: existing, machines }: FleetPlan,
  added: readonly string[],
): void {
  const [onlyRegion = "", ...others] = regions;
  // `existing_regions` lists the regions that were running before the fleet got routers.
  const wasStandalone = others.length === 0 && existing?.includes(onlyRegion) === true;
  if (!wasStandalone || added.every((region) => region === onlyRegion)) return;
  if (machines.every(({ cluster }) => cluster !== GLOBAL_CLUSTER)) {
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

function noteRelistedHosts(before: FleetPlan, after: FleetPlan): void {
  const names = after.machines.filter(({ cluster }) => before.retired.includes(cluster)).map(({ name }) => name);
  if (names.length > 0) note(`These hosts of a retired region are listed again: ${names.join(", ")}.`);
}

function noteOtherStore(former: string | undefined, next: string | undefined): void {
  if (former === undefined || next === undefined || former === next) return;
  note(
    isSameStore(former, next)
      ? "This is the same store with different parameters, so nothing needs to be moved."
      : `Only the setting has changed: nothing was copied from ${former}. To move a running fleet, set --checkpoints back to that store, and run \`patina fleet move-store URL\`.`,
  );
}

function noteNextSteps(fleet: FleetDir, { machines, standalone }: FleetPlan, flags: InitFlags): void {
  const { region: regions = [], dir, checkpoints } = flags;
  if (checkpoints !== undefined) {
    note(
      `The checkpoint store has not been tested. To test it, run \`patina checkpoint doctor ${shellWord(checkpoints)}\` on a host that has access to it.`,
    );
  }
  if (regions.length === 0) return note(`${dir} is updated. Hosts get the new settings from \`patina fleet renew\`.`);
  note(
    `${dir} holds the CAs of the global tier and of ${regions.join(", ")}. Back it up, because you cannot add hosts without it.`,
  );
  if (machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) {
    note(
      "Run `patina fleet renew --global --ssh`, or join the routers again by hand, so that the global tier accepts the new regions.",
    );
  }
  // A new fleet that is not standalone needs its routers first.
  const cluster = standalone === true || machines.length > 0 ? `--region ${regions[0]}` : "--global";
  note(pc.dim(`  patina fleet add NAME ${cluster} --address HOST --ssh`));
  note(pc.dim(`  export PATINA_IDENTITY=${resolve(fleet.operator)}     # for --addr and contexts`));
}
