/**
 * Defines the `patina fleet` command group, and implements `token` and `list`. These commands work on the fleet
 * directory on the operator's workstation, which holds the CAs and the list of hosts (`machines`).
 */
import { PatinaClient } from "@patina/api/client";
import { RETENTION_POLICIES } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { useCaller } from "@patina/operator";
import { apiOf, createJoinToken, FleetDir, portsOf } from "@patina/provisioning";
import { nodeOfKey, readJoinToken } from "@patina/security";
import { type Command, InvalidArgumentError, Option } from "commander";
import { pc } from "../../colours.ts";
import { withAuditLogging } from "../../operations/operation.ts";
import { withDir, withLocations, withSsh } from "../../options/dir-option.ts";
import { parseDurationOption } from "../../options/options.ts";
import { outputOption } from "../../options/output-option.ts";
import { withPorts } from "../../options/port-options.ts";
import { passRegionTo, withRegion, withRegions } from "../../options/region-option.ts";
import { note, type OutputFormat, print, renderTable } from "../../output.ts";
import { addHost } from "./add.ts";
import { init } from "./init.ts";
import { addKeyCommands } from "./keys.ts";
import { addMoveStore } from "./move-store.ts";
import { addSetStore } from "./own-store.ts";
import { printSettings } from "./settings.ts";
import { withKeyOptions } from "./store-key.ts";
import { addUpgrade } from "./upgrade/upgrade.ts";

const TOKEN_MS = 90 * 86_400_000;

export function addFleet(program: Command): void {
  const fleet = program.command("fleet");
  defineInit(fleet);
  defineAdd(fleet);
  defineToken(fleet);
  subcommand(fleet, "list", "list the hosts in the fleet directory").addOption(outputOption()).action(list);
  subcommand(
    fleet,
    "settings",
    "print the commands that recreate the fleet's settings, without secrets, for your backup",
  )
    .addOption(outputOption())
    .action(printSettings);
  addKeyCommands(fleet);
  addUpgrade(fleet);
  addSetStore(fleet);
  addMoveStore(fleet);
}

function subcommand(fleet: Command, name: string, description: string): Command {
  return withDir(fleet.command(name).description(description));
}

function defineInit(fleet: Command): void {
  const command = withRegions(
    withKeyOptions(subcommand(fleet, "init", "create a fleet, or change its settings")),
    "the fleet's regions (repeatable); not needed when you change the settings of an existing fleet",
    [
      "checkpoints",
      "retention",
      "standalone",
      "dns",
      "dnsAllow",
      "register",
      "composeNames",
      "env",
      "encrypt",
      "sign",
      "checkpointKey",
    ],
  );
  withLocations(command)
    .addOption(
      new Option("--no-encrypt", "keep all clusters' checkpoints in one store, without a key").conflicts([
        "sign",
        "checkpointKey",
      ]),
    )
    .option(
      "--checkpoints <url>",
      "where the clusters keep their checkpoints: s3://bucket/prefix?region=…, or a file:///directory that all hosts share; in a new fleet, each cluster gets its own prefix there, and its own key for encryption",
    )
    .addOption(
      new Option(
        "--retention <policy>",
        "the policy by which agents delete old checkpoints, or `none` to never delete any (default: standard, or none in a rebuilt fleet)",
      ).choices(["none", ...Object.keys(RETENTION_POLICIES)]),
    )
    .option("--standalone", "run the fleet as a single region without routers")
    .option("--dns <[host:]port>", "serve DNS for patina.internal at this address on every worker")
    .option("--no-dns", "remove the --dns setting")
    .option(
      "--dns-allow <callers>",
      "who may query the DNS besides private addresses and the fleet's hosts: networks or addresses separated by commas, `any`, or `private` for nobody else (default: private in a new fleet, and otherwise any)",
    )
    .option("--register <flags>", "run `patina register` on every worker, with flags such as '--docker'")
    .option("--no-register", "remove the --register setting; registrars that are already running keep their flags")
    .addOption(
      new Option(
        "--compose-names <form>",
        "how registrars name Compose apps: SERVICE or PROJECT-SERVICE (default: project in a new fleet, and otherwise service)",
      ).choices(["service", "project"]),
    )
    .option("--env <name...>", "copy these environment variables, such as S3 credentials, into every join bundle")
    .option("--no-env", "remove all variables that were added with --env")
    .action(init);
}

function defineAdd(fleet: Command): void {
  const description = "add a worker or a router and create its join bundle, or recreate an existing host's bundle";
  withPorts(withSsh(withRegion(subcommand(fleet, "add", description), { orGlobal: true })))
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
    .action(passRegionTo(addHost));
}

function defineToken(fleet: Command): void {
  const description = "create a join token with which any number of hosts can enrol in a region";
  withAuditLogging(withRegion(subcommand(fleet, "token", description)))
    .addOption(
      new Option("--expires <time>", "how long the token is valid")
        .argParser(parseDurationOption)
        .default(TOKEN_MS, "90d"),
    )
    .option("--network <cidr...>", "accept only hosts in these networks, such as 10.1.0.0/16", [])
    .addOption(outputOption())
    .action(passRegionTo(token));
}

function wholeDays(text: string): number {
  if (!/^[1-9]\d{0,4}$/.test(text)) throw new InvalidArgumentError("Write a whole number of days, such as 730.");
  return Number(text);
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
      ["cluster", "host", "API", "gossip port", "role"],
      machines.map((each) => [
        each.cluster,
        each.name,
        apiOf(each),
        String(portsOf(each).gossip),
        each.signer === true ? "signer" : "",
      ]),
    );
  });
}

const ANNOUNCE_TIMEOUT_MS = 3000;

/**
 * A join token is created offline, so the region would learn of it only on first use. This tells the signers right
 * away, so that the region can list the token and warn before it expires.
 *
 * A failure only prints a note, because the token is valid even if it is not recorded.
 */
async function announceJoinToken(dir: FleetDir, token: string, signers: readonly string[]): Promise<void> {
  const { id, expiresMs, networks, authorityKey } = await readJoinToken(token);
  const body = { id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) };
  try {
    useCaller(dir.agents(), process.env);
    await Promise.any(
      signers.map(async (api) =>
        new PatinaClient(api, { timeoutMs: ANNOUNCE_TIMEOUT_MS }).call(API.recordJoinToken, { body }),
      ),
    );
  } catch {
    note(
      "No signer has recorded the token, so it appears in token lists and expiry warnings only after its first use.",
    );
  }
}
