/**
 * Implements `patina join`, which makes the host that it runs on a member of a fleet:
 *
 * 1. Obtain the configuration and keys, from a join bundle (`patina join FILE`) or from a signer, which is a worker
 *    that issues certificates (`patina join URL --token TOKEN`).
 * 2. Prepare the agent's environment variables and Unix user, and check that the agent could run. Stop if it could not.
 * 3. Install the files, and the flags for the registrar, the optional process that registers this host's services.
 * 4. Start the agent under systemd, or in the foreground if there is no systemd.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { localConfigOf } from "@patina/daemon";
import {
  grantAgentsReadAccess,
  hasSystemd,
  installJoinBundle,
  installRegisterFlags,
  isAgentRunning,
  planConfig,
  type Received,
  startService,
  DEFAULT_DIRECTORIES,
} from "@patina/provisioning";
import { type Command, Option } from "commander";
import { note } from "../output.js";
import { keepAgentRunning } from "./agent.js";
import { EXIT_CONFIG, findingsText } from "./check.js";
import { parseDurationOption } from "./draining.js";
import { canUseUnits, prepareAndCheckHost } from "./join-check.js";
import { type SourceFlags, receiveHostFiles } from "./join-source.js";
import { checkRegisterFlags } from "./register.js";

interface JoinFlags extends SourceFlags {
  readonly start: boolean;
}

const WAIT_MS = 300_000;
const READINESS_WITHIN_MS = 3000;

export function addJoin(program: Command): void {
  program
    .command("join")
    .description("join this host to a fleet with a join bundle or a join token, and start its agent")
    .argument(
      "<source...>",
      "a join bundle from `patina fleet add`, - for standard input, or the https:// URLs of signers",
    )
    .option("--token <token>", "with URLs: the join token from `patina fleet token` (default: PATINA_JOIN_TOKEN)")
    .addOption(
      new Option(
        "--token-file <file>",
        "with URLs: read the join token from this file, or from standard input with -",
      ).conflicts("token"),
    )
    .option("--name <name>", "with URLs: the worker's name (default: this host's name)")
    .option(
      "--address <host>",
      "with URLs: the address at which other hosts reach this host (default: the address that it uses to reach the signer)",
    )
    .addOption(
      new Option(
        "--wait <time>",
        "how long to wait for the checkpoint store; with URLs, also for a signer, for a correct clock, and for another member to release the name or address",
      )
        .argParser(parseDurationOption)
        .default(WAIT_MS, "5m"),
    )
    .option("--etc <dir>", "the directory for configuration and keys", DEFAULT_DIRECTORIES.etc)
    .option("--data <dir>", "the directory for the database", DEFAULT_DIRECTORIES.data)
    .option(
      "--register <flags>",
      "also run `patina register` as a systemd service with these flags, such as '--docker --consul'",
    )
    .option("--no-start", "install and check the files without starting the agent")
    .action(join);
}

async function join(sources: readonly string[], flags: JoinFlags): Promise<void> {
  const { etc, data } = flags;
  const hostRegisterArgs = flags.register === undefined ? undefined : parseRegisterFlags(flags.register);
  const received = await receiveHostFiles(sources, flags);
  // If the bundle conflicts with a running agent, `receiveHostFiles` has printed why, and has set the exit status.
  if (received === "conflict") return;
  const { cluster, bundle } = received;
  const config = resolve(etc, `${cluster}.toml`);
  const fleetRegisterArgs = bundle?.register === undefined ? undefined : parseRegisterFlags(bundle.register);
  if (bundle !== undefined && planConfig(bundle, flags).isKept) {
    note(
      `${config} was changed by hand, so it was not updated. To apply the fleet's settings, move your changes to ${localConfigOf(config)}, delete the changed file, and join again.`,
    );
  }

  const findings = await prepareAndCheckHost(received, flags);
  note(findingsText(config, findings).trimEnd());
  if (findings.some(({ level }) => level === "problem")) {
    // A new host has nothing to lose, and its operator needs the files for `patina config check`.
    if (existsSync(config)) note("Nothing was installed, so this host keeps its previous settings.");
    else install(received, flags);
    process.exitCode = EXIT_CONFIG;
    return;
  }

  const needsRestart = install(received, flags);
  // This host's own `--register` takes precedence over the fleet-wide setting.
  const registrar = installRegisterFlags(cluster, etc, hostRegisterArgs, fleetRegisterArgs);
  if (!flags.start) return;
  if (!hasSystemd())
    return startWithoutSystemd(cluster, config, {
      data,
      needsRestart,
      registerArgs: hostRegisterArgs ?? fleetRegisterArgs,
    });

  note("Starting the agent. It may wait for the cluster's data, or for a former host to give up its name.");
  const changes = { isNew: needsRestart, registrar };
  const service = await startService(cluster, { etc, data }, changes, process.env, { waitMs: flags.wait, tell: note });
  note(`${service} ${await readinessText(resolve(data, cluster, "api.sock"))}`);
  if (registrar !== "none") note(`\`journalctl -u patina-register@${cluster}\` has the registrar's log.`);
}

/** Returns whether the files have changed in a way for which a running agent needs a restart. */
function install({ cluster, bundle, enrolledKeys }: Received, flags: JoinFlags): boolean {
  if (bundle === undefined) return false;
  enrolledKeys?.writeTo(resolve(flags.data, cluster));
  const grantAccess = flags.start && canUseUnits(flags) ? () => grantAgentsReadAccess(flags.etc) : undefined;
  const { isNew } = installJoinBundle(bundle, flags, grantAccess);
  enrolledKeys?.finish();
  return isNew;
}

async function startWithoutSystemd(
  cluster: string,
  config: string,
  { data, needsRestart, registerArgs }: { data: string; needsRestart: boolean; registerArgs: string[] | undefined },
): Promise<void> {
  if (registerArgs !== undefined)
    note(`There is no systemd here, so run this yourself: ${["patina register", ...registerArgs].join(" ")}`);
  if (isAgentRunning(resolve(data, cluster, "node"))) {
    if (needsRestart) note("The agent is still running with its old configuration. Restart it.");
    else note("The running agent loads the files within seconds.");
    return;
  }
  note("There is no systemd here, so the agent runs until this command exits.");
  await keepAgentRunning(config);
}

/**
 * Describes whether the started agent is ready. It may not be: systemd considers it started after half a minute, but
 * the agent may wait a full minute for a former host with the same name to give that name up.
 */
async function readinessText(socket: string): Promise<string> {
  const client = new PatinaClient(`unix:${socket}`, { timeoutMs: READINESS_WITHIN_MS });
  // The agent may be configured with another socket.
  const readiness = await client.call(API.getReadiness).catch(() => undefined);
  if (readiness?.ready === true) return "runs, and is ready.";
  const why = readiness === undefined ? "" : `, and is not ready yet: ${readiness.reasons?.join("; ")}`;
  return `runs${why}. /readyz says when it is ready.`;
}

/**
 * Splits the value of `--register` into arguments. Throws `bad-request` if the registrar's unit could not run with
 * them.
 */
export function parseRegisterFlags(flags: string): string[] {
  if (/["'\\$`]/.test(flags)) {
    const hint = "Use paths without spaces, or write a unit of your own.";
    throw new AppError("bad-request", "--register: the flags cannot have quotes, backslashes or $", { hint });
  }
  const registerArgs = flags.split(/\s+/).filter((word) => word !== "");
  checkRegisterFlags(registerArgs);
  return registerArgs;
}
