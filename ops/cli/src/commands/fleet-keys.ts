/**
 * Implements `patina fleet renew` and `patina fleet rotate`. Both create a new join bundle (configuration and keys) for
 * each affected host, which `patina join` installs. `renew` reissues the hosts' certificates. `rotate` replaces a
 * cluster's CA and gossip key in three rounds, one per run, so that all hosts trust the new keys before any host uses
 * them.
 */
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER, useCaller } from "@patina/operator";
import { beginRound, FleetDir, machinesBehind, machinesIn, nextRound, type Round, ROUNDS } from "@patina/provisioning";
import type { Command } from "commander";
import { confirmed, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { ReportedEvent } from "../operations/operation.js";
import { note } from "../output.js";
import { withHostFiles } from "./dir-option.js";
import { type FilesFlags, handOver } from "./fleet-delivery.js";
import { inRegion, withRegion } from "./region-option.js";

const ROUND_PLANS: Readonly<Record<Round, string>> = {
  trust: "make a new authority and keys, which hosts accept beside the old ones",
  use: "let hosts use the new keys",
  forget: "end the old keys, with every certificate and join token that hangs on them",
};

const ROUND_TEXTS: Readonly<Record<Round, string>> = {
  trust: "hosts accept the new keys. Run this command again when all have joined",
  use: "hosts use the new keys. Give people new client certificates and enrolling hosts new join tokens now, then run this command again",
  forget: "hosts refuse the old keys. The rotation is over when all have joined",
};

export function addKeyCommands(fleet: Command): void {
  const writing = (name: string, description: string): Command =>
    withHostFiles(fleet.command(name).description(description));
  const renewing = writing("renew", "write new files for all hosts, with new certificates");
  withRegion(renewing, { help: "only this region", orGlobal: true, isOptional: true }).action(renew);
  const rotating = writing(
    "rotate",
    "replace a cluster's CA and keys in three steps; deliver the host files after each",
  );
  destructive(withRegion(rotating, { orGlobal: true }))
    .option("--force", "go on although some hosts lack the last files, and lose those hosts")
    .action(inRegion(rotate));
}

async function renew(flags: FilesFlags & { readonly region?: string }): Promise<void> {
  const { region: cluster, dir } = flags;
  const fleet = new FleetDir(dir);
  const { regions, machines } = fleet.read(cluster);
  const clusters = cluster === undefined ? [GLOBAL_CLUSTER, ...regions] : [cluster];
  // Between the first two rounds of a rotation, some hosts may still reject a certificate from the new CA.
  for (const each of clusters) if (nextRound(fleet, each) !== "use") await fleet.renewOperator(each);
  const renewed = machines.filter((each) => clusters.includes(each.cluster));
  await handOver(fleet, renewed, flags, { isRenewed: true });
}

async function rotate(
  cluster: string,
  flags: FilesFlags & DestructiveFlags & { readonly force?: boolean },
): Promise<void> {
  const { dir, force } = flags;
  const fleet = new FleetDir(dir);
  const { machines } = fleet.read(cluster);
  // These two calls throw if the join bundles could not be built, in which case the round must not begin.
  fleet.storeKey();
  fleet.variables();
  const round = nextRound(fleet, cluster);
  const behind = force === true ? [] : await machinesBehind(fleet, cluster, round);
  if (behind.length > 0) {
    throw new AppError("not-ready", `the next round would cut off these hosts:\n  ${behind.join("\n  ")}`, {
      hint: "Run `patina join FILE` there with the last files, which `patina fleet renew` writes again, and wait ten seconds. Enrolled hosts fetch them from a signer, in a small region within a minute.",
    });
  }
  const step = `${ROUNDS.indexOf(round) + 1} of ${ROUNDS.length}`;
  if (!(await confirmed(flags, [`begin round ${step} for ${cluster}: ${ROUND_PLANS[round]}`]))) return;
  const agents = fleet.agents();
  useCaller(agents, process.env);
  const event = new ReportedEvent(agents, cluster, "rotate", `round ${step}`);
  await event.begin(
    "No host changes before it gets its file. `patina fleet renew` writes the files of this round again.",
  );
  await event.around(async () => {
    await beginRound(fleet, cluster, round);
    note(`Round ${step}: ${ROUND_TEXTS[round]}.`);
    await handOver(fleet, machinesIn(round, cluster, machines), flags);
  });
}
