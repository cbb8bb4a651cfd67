/**
 * Tells the operator what `patina fleet init` has changed in the fleet directory, and what to do next. A `FleetPlan`
 * has that directory's settings, and its list of hosts (`machines`).
 */
import { resolve } from "node:path";
import { shellWord } from "@patina/health";
import { GLOBAL_CLUSTER, isSameStore } from "@patina/operator";
import type { FleetDir, FleetPlan } from "@patina/provisioning";
import { pc } from "../colours.js";
import { note } from "../output.js";

interface Flags {
  readonly region?: readonly string[];
  readonly dir: string;
  readonly checkpoints?: string;
}

export function noteRelistedHosts(before: FleetPlan, after: FleetPlan): void {
  const names = after.machines.filter(({ cluster }) => before.retired.includes(cluster)).map(({ name }) => name);
  if (names.length > 0) note(`These hosts of a retired region are listed again: ${names.join(", ")}.`);
}

export function noteOtherStore(former: string | undefined, next: string | undefined): void {
  if (former === undefined || next === undefined || former === next) return;
  note(
    isSameStore(former, next)
      ? "This is the same store with different parameters, so nothing needs to be moved."
      : `Only the setting has changed: nothing was copied from ${former}. To move a running fleet, set --checkpoints back to that store, and run \`patina fleet move-store URL\`.`,
  );
}

export function noteNextSteps(fleet: FleetDir, plan: FleetPlan, flags: Flags): void {
  const { machines, standalone } = plan;
  const { region: regions = [], dir, checkpoints } = flags;
  if (checkpoints !== undefined) {
    note(
      `The checkpoint store has not been tested. To test it, run \`patina checkpoint doctor ${shellWord(checkpoints)}\` on a host that has access to it.`,
    );
  }
  remindToBackUpSettings();
  if (regions.length === 0) return note(`${dir} is updated. Hosts get the new settings from \`patina fleet renew\`.`);
  note(
    `${dir} holds the CAs of the global tier and of ${regions.join(", ")}. Back it up, because you cannot add hosts without it.`,
  );
  if (machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) {
    note(
      "Run `patina fleet renew --global --ssh`, or join the routers again by hand, so that the global tier accepts the new regions.",
    );
  }
  noteSharedStore(plan, regions);
  // A new fleet needs its routers (`--global`) first, unless it is a single standalone region.
  const cluster = standalone === true || machines.length > 0 ? `--region ${regions[0]}` : "--global";
  note(pc.dim(`  patina fleet add NAME ${cluster} --address HOST --ssh`));
  note(pc.dim(`  export PATINA_IDENTITY=${resolve(fleet.operator)}     # for --addr and contexts`));
}

export function remindToBackUpSettings(): void {
  note("Keep the output of `patina fleet settings` away from this workstation, so that you can rebuild the fleet.");
}

/** Recommends a store for each new region, while that takes no move. */
function noteSharedStore(
  { checkpoints, own_stores: own, machines, standalone }: FleetPlan,
  regions: readonly string[],
): void {
  const fresh = regions.filter((it) => own?.[it] === undefined && machines.every(({ cluster }) => cluster !== it));
  if (standalone === true || fresh.length === 0 || (checkpoints ?? own) === undefined) return;
  const state =
    checkpoints === undefined
      ? `There is no checkpoint store for ${fresh.join(", ")} yet.`
      : "Clusters that share a checkpoint store can read and roll back each other's data.";
  note(`${state} Give each new cluster its own store before you add its hosts:`);
  note(pc.dim(`  patina fleet set-store URL --region ${fresh[0]} --credentials FILE`));
}
