/**
 * Implements `patina fleet renew` and `patina fleet rotate`. Both create a new join bundle for each affected host,
 * which `patina join` installs. `renew` reissues the hosts' certificates. `rotate` replaces a cluster's CA and gossip
 * key in three rounds, one per run, so that all hosts trust the new keys before any host uses them.
 */
import { resolve } from "node:path";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER, useCaller } from "@patina/operator";
import {
  beginRound,
  FleetDir,
  hostsBehind,
  hostsInRound,
  nextRotationRound,
  type Round,
  ROUNDS,
} from "@patina/provisioning";
import type { Command } from "commander";
import { confirmOrReportDryRun, withDestructiveOptions, type DestructiveFlags } from "../../operations/destructive.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { setTargetFleet } from "../../operations/target-fleet.ts";
import { withJoinBundleOptions } from "../../options/dir-option.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { note } from "../../output.ts";
import { type BundleFlags, distributeBundles } from "./delivery.ts";

const ROUND_PLANS: Readonly<Record<Round, string>> = {
  trust: "create a new CA and new keys, which hosts accept in addition to the old ones",
  use: "switch hosts to the new keys",
  forget: "stop trusting the old keys, and every certificate and join token that depends on them",
};

const ROUND_OUTCOMES: Readonly<Record<Round, string>> = {
  trust: "hosts accept the new keys. Run this command again once all hosts have installed their join bundles",
  use: "hosts use the new keys. Issue new client certificates and join tokens now, then run this command again",
  forget: "hosts reject the old keys. The rotation is complete once all hosts have installed their join bundles",
};

export function addKeyCommands(fleet: Command): void {
  const addBundleCommand = (name: string, description: string): Command =>
    withJoinBundleOptions(fleet.command(name).description(description));
  const renewing = addBundleCommand(
    "renew",
    "create join bundles with new certificates and the current settings for all hosts",
  );
  withRegion(renewing, { help: "renew only this region's hosts", orGlobal: true, isOptional: true }).action(renew);
  const rotating = addBundleCommand(
    "rotate",
    "replace a cluster's CA and keys; run it three times, and deliver the join bundles after each round",
  );
  withDestructiveOptions(withRegion(rotating, { orGlobal: true }))
    .option("--force", "continue even if some hosts lack the previous round's join bundles, which cuts those hosts off")
    .action(passRegionTo(rotate));
}

async function renew(flags: BundleFlags & { readonly region?: string }): Promise<void> {
  const { region: cluster, dir } = flags;
  const fleet = new FleetDir(dir);
  const { regions, machines } = fleet.read(cluster);
  const clusters = cluster === undefined ? [GLOBAL_CLUSTER, ...regions] : [cluster];
  // Renew the operator's own client certificates too. Between the rounds `trust` and `use`, some hosts may not have
  // installed the new CA yet, and would reject a certificate from it.
  for (const each of clusters) {
    const mayHostsRejectNewCa = nextRotationRound(fleet, each) === "use";
    if (!mayHostsRejectNewCa) await fleet.renewOperatorCertificate(each);
  }
  const hosts = machines.filter((each) => clusters.includes(each.cluster));
  await distributeBundles(fleet, hosts, flags, { isRenewed: true });
}

async function rotate(
  cluster: string,
  flags: BundleFlags & DestructiveFlags & { readonly force?: boolean },
): Promise<void> {
  const { dir, force } = flags;
  const fleet = new FleetDir(dir);
  const { machines } = fleet.read(cluster);
  fleet.storeOf(cluster); // Throws before the round begins if the bundles' store key or variables are unusable.
  const round = nextRotationRound(fleet, cluster);
  const outdatedHosts = force === true ? [] : await hostsBehind(fleet, cluster, round);
  if (outdatedHosts.length > 0) {
    throw new AppError("not-ready", `the rotation would cut off these hosts:\n  ${outdatedHosts.join("\n  ")}`, {
      hint:
        round === "trust"
          ? "Enrolled hosts fetch their keys from a signer, so add one first: `patina fleet add NAME --region REGION --address HOST --signer --ssh`. If no enrolled host is left, add --force."
          : "Run `patina join FILE` on these hosts with their latest join bundles, and wait ten seconds. `patina fleet renew` writes the bundles again. Enrolled hosts fetch their keys from a signer, which takes up to a minute in a small region. If no signer is left, see ops/guide/operate/keys.md#without-a-signer.",
    });
  }
  setTargetFleet(resolve(dir));
  const step = `${ROUNDS.indexOf(round) + 1} of ${ROUNDS.length}`;
  if (!(await confirmOrReportDryRun(flags, [`begin round ${step} for ${cluster}: ${ROUND_PLANS[round]}`]))) return;
  const agents = fleet.agents();
  useCaller(agents, process.env);
  const event = new CommandAuditEvent(agents, cluster, "rotate", `round ${step}`);
  const adviceIfInterrupted =
    "A host changes only when it installs its join bundle. `patina fleet renew` writes this round's bundles again.";
  await event.begin(adviceIfInterrupted);
  await event.runAndRecordOutcome(async () => {
    await beginRound(fleet, cluster, round);
    note(`Round ${step}: ${ROUND_OUTCOMES[round]}.`);
    await distributeBundles(fleet, hostsInRound(round, cluster, machines), flags);
  });
}
