/** `patina fleet init|add|token|remove|list`: keeps the authorities of a fleet, and writes one file for each host. */
import { dirname, join } from "node:path";
import { AppError } from "@patina/base";
import { RETENTION_POLICIES } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { apiOf, createJoinToken, FleetDir, type Machine, machineFileOf, prepareSigner } from "@patina/provisioning";
import { canonicalHost, MACHINE_NAME } from "@patina/security";
import { writeSecret } from "@patina/system";
import { type Command, InvalidArgumentError, Option } from "commander";
import { pc } from "../colours.js";
import { destructive } from "../operations/destructive.js";
import { recorded } from "../operations/operation.js";
import { note, type OutputFormat, print, renderTable } from "../output.js";
import { withDir, withLocations } from "./dir-option.js";
import { duration } from "./draining.js";
import { init } from "./fleet-init.js";
import { addKeyCommands, writeFiles } from "./fleet-keys.js";
import { removeMachine } from "./fleet-remove.js";
import { addMoveStore, withKeyOptions } from "./fleet-store.js";
import { announceJoinToken } from "./join-token-record.js";
import { outputOption } from "./output-option.js";
import { inRegion, withRegion, withRegions } from "./region-option.js";
import { addRegionForget } from "./region-retire.js";

const TOKEN_MS = 90 * 86_400_000;

export function addFleet(program: Command): void {
  const fleet = program.command("fleet").description("set up a fleet: its authorities, and a file for each host");
  const add = (name: string, description: string): Command => withDir(fleet.command(name).description(description));
  withLocations(
    withRegions(
      withKeyOptions(add("init", "create a fleet")),
      "its regions (repeatable); the global tier is always there. Not needed to change --checkpoints",
      "checkpoints",
    ),
  )
    .option("--checkpoints <url>", "s3://bucket/prefix?region=…, or a file:///directory that all hosts share")
    .addOption(
      new Option(
        "--retention <policy>",
        "which checkpoints agents delete; `none` if they may not delete (default: standard)",
      ).choices(["none", ...Object.keys(RETENTION_POLICIES)]),
    )
    .action(init);
  withRegion(add("add", "add a host: write its host file, or write that again"), { orGlobal: true })
    .argument("<name>", "the host's name, unique in its cluster")
    .requiredOption("--address <host>", "its DNS name or address, as all other hosts reach it")
    .option("--out <file>", "where to write it (default: NAME.machine)")
    .option("--signer", "let hosts enrol at this worker, with the token of `patina fleet token`")
    .option("--days <days>", "how long its certificates are valid (default: as long as the authority)", wholeDays)
    .action(inRegion(addHost));
  recorded(withRegion(add("token", "make a token with which any number of hosts enrol in a region")))
    .addOption(
      new Option("--expires <time>", "how long hosts can enrol with it").argParser(duration).default(TOKEN_MS, "90d"),
    )
    .option("--network <cidr...>", "only for hosts in these networks, such as 10.1.0.0/16", [])
    .addOption(outputOption())
    .action(inRegion(token));
  destructive(withRegion(withDir(fleet.command("remove", { hidden: true })), { orGlobal: true }))
    .description("forget a host, and revoke its certificate")
    .argument("<name>")
    .option("--keep-valid", "ask no agent, and keep its certificate for a later `fleet add`")
    .action(inRegion(removeMachine));
  add("list", "list the hosts").addOption(outputOption()).action(list);
  addKeyCommands(fleet);
  addMoveStore(fleet);
  addRegionForget(fleet, "retire");
}

interface AddFlags {
  readonly dir: string;
  readonly address: string;
  readonly out?: string;
  readonly signer?: boolean;
  readonly days?: number;
}

function wholeDays(text: string): number {
  if (!/^[1-9]\d{0,4}$/.test(text)) throw new InvalidArgumentError("Write a whole number of days, such as 730.");
  return Number(text);
}

async function addHost(cluster: string, name: string, flags: AddFlags): Promise<void> {
  const { dir, address, out = `${name}.machine` } = flags;
  if (canonicalHost(address) === undefined || address.startsWith("[")) {
    throw new AppError("bad-request", `--address ${address}: must be a name or an address without a port`);
  }
  if (!MACHINE_NAME.test(name))
    throw new AppError("bad-request", `${name}: must be up to 63 letters, digits, dots or dashes`);
  const fleet = new FleetDir(dir);
  const plan = fleet.read(cluster);
  const taken = plan.machines.find(
    (each) => each.address === address && (each.cluster !== cluster || each.name !== name),
  );
  if (taken !== undefined) {
    throw new AppError("bad-request", `${taken.cluster} ${taken.name} has the address ${address}`, {
      hint: "Each host needs an address of its own. `patina workers remove NAME --revoke` takes a host off the list.",
    });
  }
  // A known host keeps its place, because the first hosts are everybody's seeds.
  const place = plan.machines.findIndex((each) => each.cluster === cluster && each.name === name);
  const before = plan.machines[place];
  // A signer stays one: its host has the key, whatever this list says.
  const { signer = before?.signer, days = before?.days } = flags;
  const machine: Machine = {
    cluster,
    name,
    address,
    api: before?.address === address ? before.api : undefined,
    signer,
    days,
  };
  const isNewSigner = signer === true && (before?.signer !== true || before.address !== address);
  const others = isNewSigner
    ? (await prepareSigner(fleet, cluster)).filter((each) => each.cluster !== cluster || each.name !== name)
    : [];
  const next = { ...plan, machines: place === -1 ? [...plan.machines, machine] : plan.machines.with(place, machine) };
  const isLonely = cluster !== GLOBAL_CLUSTER && next.machines.every((each) => each.cluster !== GLOBAL_CLUSTER);
  if (isLonely) note("There is no global host yet, so this one publishes nothing. Add the global ones first.");
  const file = await machineFileOf(fleet, next, machine, days !== before?.days);
  writeSecret(out, `${JSON.stringify(file)}\n`);
  fleet.write(next);
  process.stdout.write(`${address} ${out}\n`);
  note(
    `${out} makes ${address} the host ${name} of ${cluster}. It has a private key: copy it there safely, and delete it after use.`,
  );
  note(pc.dim(`  patina join ${out}     # on ${address}`));
  if (others.length === 0) return;
  note("These hosts have to join again before others enrol, to learn of the signer:");
  await writeFiles(fleet, others, join(dirname(out), "machines"), false);
}

interface TokenFlags {
  readonly dir: string;
  readonly expires: number;
  readonly network: readonly string[];
  readonly output: OutputFormat;
}

async function token(region: string, { dir, expires: forMs, network: networks, output }: TokenFlags): Promise<void> {
  const fleet = new FleetDir(dir);
  const { expiresMs, ...made } = await createJoinToken(fleet, region, { forMs, networks });
  const expires = new Date(expiresMs).toISOString();
  print(output, { ...made, expires }, () => `${made.token}\n`);
  note(`Anyone with this token can become a worker of ${region} until ${expires}. Its id is ${made.id}.`);
  note(pc.dim(`  patina join ${made.signers.join(" ")} --token TOKEN     # on each host`));
  await announceJoinToken(fleet, made.token, made.signers);
}

function list({ dir, output }: { dir: string; output: OutputFormat }): void {
  const { machines } = new FleetDir(dir).read();
  print(output, machines, () => {
    return renderTable(
      ["cluster", "host", "API", "role"],
      machines.map((each) => [each.cluster, each.name, apiOf(each), each.signer === true ? "signer" : ""]),
    );
  });
}
