/** `patina fleet init|add|remove|list`: keeps the authorities of a fleet, and writes one file for each machine. */
import { isIP } from "node:net";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { GLOBAL_CLUSTER } from "../fleet/fleet-file.js";
import { CLUSTER_NAME, FleetDir, type Machine } from "../machines/fleet-dir.js";
import { apiOf, machineFileOf } from "../machines/machine-file.js";
import { note, type OutputFormat, print, renderTable } from "../output.js";
import { writeSecret } from "../tls/durable-files.js";
import { outputOption } from "./output-option.js";

const HOST = /^[a-z0-9]([a-z0-9.-]{0,252}[a-z0-9])?$/i;
const MACHINE_NAME = /^[\w.-]{1,63}$/;

export function addFleet(program: Command): void {
  const fleet = program.command("fleet").description("set up a fleet: its authorities, and a file for each machine");
  withDir(fleet.command("init").description("create a fleet, or add regions to it"))
    .argument("<region...>", "its regions; the global tier is always there")
    .option("--checkpoints <url>", "s3://bucket/prefix?region=…, or a file:///directory that all machines share")
    .action(init);
  withDir(fleet.command("add").description("write the file that makes a machine a member, or write it again"))
    .argument("<cluster>", "a region, or `global`")
    .argument("<name>", "the machine's name, unique in its cluster")
    .requiredOption("--address <host>", "its DNS name or address, as all other machines reach it")
    .option("--out <file>", "where to write it (default: NAME.machine)")
    .action(add);
  withDir(fleet.command("remove").description("forget a machine"))
    .argument("<cluster>")
    .argument("<name>")
    .action(remove);
  withDir(fleet.command("list").description("list the machines")).addOption(outputOption()).action(list);
}

function withDir(command: Command): Command {
  const text = "the fleet's directory, with its keys: keep it on your machine, and back it up";
  return command.addOption(new Option("--dir <dir>", text).env("PATINA_FLEET_DIR").default("patina-fleet"));
}

async function init(regions: string[], { dir, checkpoints }: { dir: string; checkpoints?: string }): Promise<void> {
  const wrong = regions.find((region) => !CLUSTER_NAME.test(region) || region === GLOBAL_CLUSTER);
  if (wrong !== undefined) {
    throw new AppError("bad-request", `${wrong} cannot be a region's name: use lower-case letters, digits and dashes`);
  }
  const fleet = new FleetDir(dir);
  const { machines } = await fleet.init(regions, checkpoints);
  note(
    `${dir} has the authorities of the global tier and of ${regions.join(", ")}. Back it up: without it, nobody can join.`,
  );
  if (machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) {
    note(
      "Add each global machine again, and run `patina join` there, so that the global tier accepts the new regions.",
    );
  }
  note(pc.dim(`  patina fleet add ${GLOBAL_CLUSTER} NAME --address HOST\n  export PATINA_IDENTITY=${join(process.cwd(), fleet.operator)}`)); // prettier-ignore
}

async function add(
  cluster: string,
  name: string,
  { dir, address, out = `${name}.machine` }: { dir: string; address: string; out?: string },
): Promise<void> {
  if (isIP(address) === 0 && !HOST.test(address)) {
    throw new AppError("bad-request", `--address ${address}: must be a name or an address without a port`);
  }
  if (!MACHINE_NAME.test(name))
    throw new AppError("bad-request", `${name}: must be up to 63 letters, digits, dots or dashes`);
  const fleet = new FleetDir(dir);
  const plan = fleet.read();
  if (cluster !== GLOBAL_CLUSTER && !plan.regions.includes(cluster)) throw unknownCluster(cluster, plan.regions, dir);
  const taken = plan.machines.find(
    (each) => each.address === address && (each.cluster !== cluster || each.name !== name),
  );
  if (taken !== undefined) {
    throw new AppError("bad-request", `${taken.cluster} ${taken.name} has the address ${address}`, {
      hint: "Each machine needs an address of its own. `patina fleet remove` forgets a machine.",
    });
  }
  const machine: Machine = { cluster, name, address };
  const others = plan.machines.filter((each) => each.cluster !== cluster || each.name !== name);
  const next = { ...plan, machines: [...others, machine] };
  const isLonely = cluster !== GLOBAL_CLUSTER && others.every((each) => each.cluster !== GLOBAL_CLUSTER);
  if (isLonely) note("There is no global machine yet, so this one publishes nothing. Add the global ones first.");
  const file = await machineFileOf(fleet, next, machine);
  writeSecret(out, `${JSON.stringify(file)}\n`);
  fleet.write(next);
  note(
    `${out} makes ${address} the machine ${name} of ${cluster}. It has a private key: copy it there safely, and delete it after use.`,
  );
  note(pc.dim(`  patina join ${out}     # on ${address}`));
}

function unknownCluster(cluster: string, regions: readonly string[], dir: string): AppError {
  return new AppError("region-unknown", `the fleet in ${dir} has no region ${cluster}`, {
    hint: `It has ${regions.join(", ")}. \`patina fleet init ${cluster}\` adds it.`,
  });
}

function remove(cluster: string, name: string, { dir }: { dir: string }): void {
  const fleet = new FleetDir(dir);
  const plan = fleet.read();
  const machines = plan.machines.filter((each) => each.cluster !== cluster || each.name !== name);
  if (machines.length === plan.machines.length) throw new AppError("row-absent", `${cluster} has no machine ${name}`);
  fleet.write({ ...plan, machines });
  note(
    `${name} is no longer listed. Stop its agent, then run: patina members evict NODE. Its certificate is valid until it expires.`,
  );
}

function list({ dir, output }: { dir: string; output: OutputFormat }): void {
  const { machines } = new FleetDir(dir).read();
  print(output, machines, () => {
    return renderTable(["cluster", "machine", "API"], machines.map((each) => [each.cluster, each.name, apiOf(each.address)])); // prettier-ignore
  });
}
