/** `patina fleet renew|rotate` and `patina region forget`: change the keys of many hosts, and write a file for each, which `patina join` installs. */
import { join } from "node:path";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/fleet";
import {
  beginRound,
  FleetDir,
  type Machine,
  machineFileOf,
  machinesBehind,
  machinesIn,
  nextRound,
  type Round,
  ROUNDS,
} from "@patina/provisioning";
import { writeSecret } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { counted, note } from "../output.js";
import { withHostFiles } from "./dir-option.js";
import { inRegion, withRegion } from "./region-option.js";

export interface FilesFlags {
  readonly dir: string;
  readonly out: string;
}

const ROUND_TEXTS: Readonly<Record<Round, string>> = {
  trust: "hosts accept the new keys. Run this command again when all have joined",
  use: "hosts use the new keys. Give people new client certificates and enrolling hosts new join tokens now, then run this command again",
  forget: "hosts refuse the old keys. The rotation is over when all have joined",
};

export function addKeyCommands(fleet: Command): void {
  const writing = (name: string, description: string): Command =>
    withHostFiles(fleet.command(name).description(description));
  const renewing = writing("renew", "write new files for all hosts, with certificates for another year");
  withRegion(renewing, { help: "only this region", orGlobal: true, isOptional: true }).action(renew);
  withRegion(writing("rotate", "replace a cluster's authority and keys: run it three times"), { orGlobal: true })
    .option("--force", "go on although some hosts lack the last files, and lose those hosts")
    .action(inRegion(rotate));
}

async function renew({ region: cluster, dir, out }: FilesFlags & { readonly region?: string }): Promise<void> {
  const fleet = new FleetDir(dir);
  const { regions, machines } = fleet.read(cluster);
  const clusters = cluster === undefined ? [GLOBAL_CLUSTER, ...regions] : [cluster];
  for (const each of clusters) if (nextRound(fleet, each) !== "use") await fleet.renewOperator(each);
  const renewed = machines.filter((each) => clusters.includes(each.cluster));
  await writeFiles(fleet, renewed, out, true);
}

async function rotate(cluster: string, { dir, out, force }: FilesFlags & { readonly force?: boolean }): Promise<void> {
  const fleet = new FleetDir(dir);
  const { machines } = fleet.read(cluster);
  const round = nextRound(fleet, cluster);
  const behind = force === true ? [] : await machinesBehind(fleet, cluster, round);
  if (behind.length > 0) {
    throw new AppError("not-ready", `the next round would cut off these hosts:\n  ${behind.join("\n  ")}`, {
      hint: "Run `patina join` there with the last files, which `patina fleet renew` writes again, and wait ten seconds. Enrolled hosts fetch them from a signer, in a small region within a minute.",
    });
  }
  await beginRound(fleet, cluster, round);
  note(`Round ${ROUNDS.indexOf(round) + 1} of ${ROUNDS.length}: ${ROUND_TEXTS[round]}.`);
  await writeFiles(fleet, machinesIn(round, cluster, machines), out, false);
}

export async function forgetRegion(region: string, { dir, out }: FilesFlags): Promise<void> {
  if (region === GLOBAL_CLUSTER) throw new AppError("bad-request", "the global tier cannot be retired");
  const fleet = new FleetDir(dir);
  const plan = fleet.read(region);
  const machines = plan.machines.filter(({ cluster }) => cluster !== region);
  fleet.write({
    ...plan,
    regions: plan.regions.filter((each) => each !== region),
    retired: [...plan.retired, region],
    machines,
  });
  const routers = machines.filter(({ cluster }) => cluster === GLOBAL_CLUSTER);
  await writeFiles(fleet, routers, out, false);
  note(pc.dim(`  patina region retire --region ${region}     # when they have joined`));
}

export async function writeFiles(
  fleet: FleetDir,
  machines: readonly Machine[],
  out: string,
  isRenewed: boolean,
): Promise<void> {
  const plan = fleet.read();
  for (const machine of machines) {
    const path = join(out, machine.cluster, `${machine.name}.machine`);
    writeSecret(path, `${JSON.stringify(await machineFileOf(fleet, plan, machine, isRenewed))}\n`);
    process.stdout.write(`${machine.address} ${path}\n`);
  }
  note(
    pc.dim(
      `${counted(machines.length, "file")} with private keys: run \`patina join FILE\` on each host, then delete them.`,
    ),
  );
}
