/**
 * Defines the `patina fleet` command group, and implements `add`, `token` and `list`. These commands work on the fleet
 * directory on the operator's workstation, which holds the CAs and the list of hosts (`machines`). A host joins in one
 * of two ways. Either `fleet add` creates a join bundle with its configuration and keys, or the host enrols itself by
 * presenting a join token to a signer, which is a worker that issues certificates.
 */
import { dirname, join } from "node:path";
import { AppError } from "@patina/base";
import { RETENTION_POLICIES } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { apiOf, createJoinToken, FleetDir, joinBundleFor, prepareSigner, withHost } from "@patina/provisioning";
import { canonicalHost, MACHINE_NAME } from "@patina/security";
import { writeSecret } from "@patina/system";
import { type Command, InvalidArgumentError, Option } from "commander";
import { pc } from "../colours.js";
import { destructive } from "../operations/destructive.js";
import { recorded } from "../operations/operation.js";
import { note, type OutputFormat, print, renderTable } from "../output.js";
import { withDir, withLocations, withSsh } from "./dir-option.js";
import { duration } from "./draining.js";
import { deliverOverSsh, deliveriesFor, distributeBundles, installationOf, type SshFlags } from "./fleet-delivery.js";
import { init } from "./fleet-init.js";
import { addKeyCommands } from "./fleet-keys.js";
import { removeHost } from "./fleet-remove.js";
import { addMoveStore, withKeyOptions } from "./fleet-store.js";
import { announceJoinToken } from "./join-token-record.js";
import { outputOption } from "./output-option.js";
import { inRegion, withRegion, withRegions } from "./region-option.js";
import { addRegionForget } from "./region-retire.js";

const TOKEN_MS = 90 * 86_400_000;

export function addFleet(program: Command): void {
  const fleet = program.command("fleet").description("set up a fleet, and manage its CAs and join bundles");
  const add = (name: string, description: string): Command => withDir(fleet.command(name).description(description));
  withLocations(
    withRegions(
      withKeyOptions(add("init", "create a fleet, or change its settings")),
      "the fleet's regions (repeatable); not needed when you change the settings of an existing fleet",
      ["checkpoints", "retention", "standalone", "dns", "register", "env", "encrypt", "sign", "checkpointKey"],
    ),
  )
    .option(
      "--checkpoints <url>",
      "the checkpoint store: s3://bucket/prefix?region=…, or a file:///directory that all hosts share",
    )
    .addOption(
      new Option(
        "--retention <policy>",
        "the policy by which agents delete old checkpoints, or `none` to never delete any (default: standard)",
      ).choices(["none", ...Object.keys(RETENTION_POLICIES)]),
    )
    .option("--standalone", "run the fleet as a single region without routers")
    .option("--dns <[host:]port>", "serve DNS for patina.internal at this address on every worker")
    .option("--no-dns", "remove the --dns setting")
    .option("--register <flags>", "run `patina register` on every worker, with flags such as '--docker'")
    .option("--no-register", "remove the --register setting; registrars that are already running keep their flags")
    .option("--env <name...>", "copy these environment variables, such as S3 credentials, into every join bundle")
    .option("--no-env", "remove all variables that were added with --env")
    .action(init);
  withSsh(
    withRegion(
      add("add", "add a worker or a router and create its join bundle, or recreate an existing host's bundle"),
      { orGlobal: true },
    ),
  )
    .argument("<name>", "the host's name, unique in its cluster")
    .requiredOption(
      "--address <host>",
      "the DNS name or IP address at which other hosts reach this host; a router may share a worker's address",
    )
    .addOption(
      new Option("--install <package>", "like --ssh, but first install this Debian package on the host").implies({
        ssh: true,
      }),
    )
    .option("--out <file>", "where to write the join bundle (default: NAME.machine)")
    .option("--signer", "let this worker issue certificates to hosts that enrol with a token from `patina fleet token`")
    .option("--days <days>", "how long the host's certificates are valid (default: until the CA expires)", wholeDays)
    .action(inRegion(addHost));
  recorded(withRegion(add("token", "create a join token with which any number of hosts can enrol in a region")))
    .addOption(
      new Option("--expires <time>", "how long the token is valid").argParser(duration).default(TOKEN_MS, "90d"),
    )
    .option("--network <cidr...>", "accept only hosts in these networks, such as 10.1.0.0/16", [])
    .addOption(outputOption())
    .action(inRegion(token));
  destructive(withRegion(withDir(fleet.command("remove", { hidden: true })), { orGlobal: true }))
    .description("remove a host from the fleet directory, and revoke its certificate")
    .argument("<name>")
    .option("--keep-valid", "keep the certificate valid for a later `fleet add`, and contact no agent")
    .action(inRegion(removeHost));
  add("list", "list the hosts in the fleet directory").addOption(outputOption()).action(list);
  addKeyCommands(fleet);
  addMoveStore(fleet);
  addRegionForget(fleet, "retire");
}

interface AddFlags extends SshFlags {
  readonly install?: string;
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
  const preparation = flags.install === undefined ? undefined : installationOf(flags.install);
  const previousEntry = plan.machines.find((each) => each.cluster === cluster && each.name === name);
  // A signer that is added again remains a signer, because its host still has the signing key.
  const { signer = previousEntry?.signer, days = previousEntry?.days } = flags;
  // A host that is added again at the same address keeps the other fields of its entry.
  const kept = previousEntry?.address === address ? previousEntry : {};
  const { plan: nextPlan, machine } = withHost(plan, { ...kept, cluster, name, address, signer, days });
  const isNewSigner = signer === true && (previousEntry?.signer !== true || previousEntry.address !== address);
  // Other hosts need new join bundles to learn of a new signer, or of a signer's new address.
  const hostsToUpdate = isNewSigner
    ? (await prepareSigner(fleet, cluster)).filter((each) => each.cluster !== cluster || each.name !== name)
    : [];
  if (nextPlan.standalone !== true && nextPlan.machines.every((each) => each.cluster !== GLOBAL_CLUSTER))
    note(
      "The fleet has no routers yet. Add them and run `patina fleet renew`, or declare a single region with `patina fleet init --standalone`.",
    );
  // The last argument reissues the certificate if its lifetime has changed.
  const file = await joinBundleFor(fleet, nextPlan, machine, days !== previousEntry?.days);
  if (flags.ssh !== true) writeSecret(out, `${JSON.stringify(file)}\n`);
  fleet.write(nextPlan);
  if (plan.standalone !== nextPlan.standalone)
    note(
      "The fleet is no longer standalone. Once all routers have joined, update the workers' join bundles: patina fleet renew --ssh",
    );
  const otherBundlesDir = join(dirname(out), "machines");
  if (flags.ssh === true)
    return deliverOverSsh(
      [{ machine, file, path: out, preparation }, ...(await deliveriesFor(fleet, hostsToUpdate, otherBundlesDir))],
      flags,
    );
  process.stdout.write(`${address} ${out}\n`);
  note(
    `${out} is the join bundle for ${name} of ${cluster}. It contains a private key, so copy it securely to ${address}, and delete it after use.`,
  );
  note(pc.dim(`  patina join ${out}     # on ${address}`));
  if (hostsToUpdate.length === 0) return;
  note("Before any host enrols, these hosts must install new join bundles to learn of the signer:");
  await distributeBundles(fleet, hostsToUpdate, { dir, out: otherBundlesDir });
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
