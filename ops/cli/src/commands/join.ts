/**
 * Implements `patina join`, which makes the host that it runs on a member of a fleet:
 *
 * 1. Obtain the configuration and keys, from a join bundle (`patina join FILE`) or from a signer (`patina join URL
 *    --token TOKEN`).
 * 2. Prepare the agent's environment variables and Unix user, and check that the agent could run. Stop if it could not.
 * 3. Install the files, and the flags for the registrar.
 * 4. Start the agent under systemd, or in the foreground if there is no systemd.
 */
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { localConfigOf } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import {
  bytesOf,
  checkAgent,
  checkShellOnlyVariables,
  checkStaged,
  composeNamesIn,
  conflictOnHost,
  createUser,
  DEFAULT_DIRECTORIES,
  enrol,
  ensureStartedSettings,
  type Finding,
  giveRouterOwnUser,
  grantAgentsReadAccess,
  hasSystemd,
  installJoinBundle,
  installRegisterFlags,
  isAgentRunning,
  planConfig,
  planVariables,
  readEnvironmentFile,
  readJoinBundle,
  type Received,
  restrictEnvironmentFiles,
  startService,
  withComposeNames,
} from "@patina/provisioning";
import { readTextFile } from "@patina/system";
import { type Command, Option } from "commander";
import { parseDurationOption } from "../options/options.ts";
import { type PortFlags, portsFrom, withPorts } from "../options/port-options.ts";
import { note } from "../output.ts";
import { registrarTroubles } from "../steps/registrar-start.ts";
import { keepAgentRunning } from "./agent.ts";
import { EXIT_CONFIG, findingsText } from "./config.ts";
import { checkRegisterFlags } from "./register.ts";

interface JoinFlags extends PortFlags {
  readonly etc: string;
  readonly data: string;
  readonly register?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly name?: string;
  readonly address?: string;
  readonly wait: number;
  readonly start: boolean;
}

const WAIT_MS = 300_000;
const READINESS_WITHIN_MS = 3000;

export function addJoin(program: Command): void {
  const command = program
    .command("join")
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
    );
  withPorts(command, "with URLs: ")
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
  if (flags.register !== undefined) parseRegisterFlags(flags.register); // Bad flags must not enrol the host.
  const received = await receiveHostFiles(sources, flags);
  // If the bundle conflicts with a running agent, `receiveHostFiles` has printed why, and has set the exit status.
  if (received === "conflict") return;
  const { cluster, bundle } = received;
  const config = resolve(etc, `${cluster}.toml`);
  const ownFlags = flags.register && withComposeNames(flags.register, composeNamesIn(bundle?.config, config));
  const hostRegisterArgs = ownFlags === undefined ? undefined : parseRegisterFlags(ownFlags);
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
  const agent = new PatinaClient(`unix:${resolve(data, cluster, "api.sock")}`, { timeoutMs: READINESS_WITHIN_MS });
  note(`${service} ${await readinessText(agent)}`);
  if (registrar !== "none") await reportOnRegistrar(agent, cluster, etc);
}

/** The agent has joined even if its registrar cannot work, so this leaves the exit status alone. */
async function reportOnRegistrar(agent: PatinaClient, cluster: string, etc: string): Promise<void> {
  const file = resolve(etc, `${cluster}.register.env`);
  try {
    // The host may have kept flags of its own, which only this file has.
    const flags = readEnvironmentFile(bytesOf(file), file).variables["REGISTER_FLAGS"] ?? "";
    const sources = checkRegisterFlags(flags.split(/\s+/).filter((word) => word !== ""));
    for (const trouble of await registrarTroubles(agent, sources)) note(trouble, "warning");
  } catch (thrown) {
    note(`Check REGISTER_FLAGS in ${file}: ${messageOf(thrown).replace("--register: ", "")}`, "warning");
  }
  note(`\`journalctl -u patina-register@${cluster}\` has the registrar's log.`);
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
async function readinessText(client: PatinaClient): Promise<string> {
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

const URL_START = /^[a-z]+:\/\//i;

/** If a bundle conflicts with a running agent, reports that like a failed check, and returns "conflict". */
async function receiveHostFiles(sources: readonly string[], flags: JoinFlags): Promise<Received | "conflict"> {
  const namesSigners = sources.some((source) => URL_START.test(source));
  return namesSigners ? receiveByToken(sources, flags) : receiveFromFile(sources, flags);
}

async function receiveByToken(urls: readonly string[], flags: JoinFlags): Promise<Received> {
  const wrong = urls.find((url) => !url.startsWith("https://") || !URL.canParse(url));
  if (wrong !== undefined) {
    throw new AppError("bad-request", `${wrong} is not an https:// URL`, {
      hint: "Use a URL that `patina fleet token` printed, such as https://signer-1.internal:8080.",
    });
  }
  const { etc, data, name, address, wait: waitMs } = flags;
  const token = (await readToken(flags)).trim();
  if (token === "") {
    throw new AppError("bad-request", "a host needs a join token to enrol", {
      hint: "Pass the token from `patina fleet token --region REGION` with --token, --token-file or PATINA_JOIN_TOKEN.",
    });
  }
  return enrol({
    etc,
    data,
    urls,
    token,
    name,
    hostname: hostname(),
    address,
    ports: portsFrom(flags),
    waitMs,
    tell: note,
  });
}

async function readToken({ token, tokenFile }: JoinFlags): Promise<string> {
  if (tokenFile === undefined) return token ?? process.env["PATINA_JOIN_TOKEN"] ?? "";
  if (tokenFile === "-") return textOf(process.stdin);
  return readTextFile(tokenFile, { code: "bad-request", hint: "Check --token-file." });
}

async function receiveFromFile(sources: readonly string[], flags: JoinFlags): Promise<Received | "conflict"> {
  const hasEnrolmentFlag = [
    flags.token,
    flags.tokenFile,
    flags.name,
    flags.address,
    flags.apiPort,
    flags.gossipPort,
  ].some((it) => it !== undefined);
  if (sources.length > 1 || hasEnrolmentFlag) {
    throw new AppError(
      "bad-request",
      "a join bundle cannot be combined with another source, a token, a name, an address or a port",
      {
        hint: "To change a bundle's address or ports, repeat `patina fleet add NAME --region REGION --address HOST` with those flags. To enrol with a token, name a signer by its URL, such as https://signer-1.internal:8080.",
      },
    );
  }
  const bundle = await readJoinBundle(sources[0] ?? "");
  if (flags.register !== undefined && bundle.cluster === GLOBAL_CLUSTER)
    throw new AppError("bad-request", "--register: a router has no services to register", {
      hint: "Use it on workers.",
    });
  const conflict = await conflictOnHost(bundle, flags);
  if (conflict === undefined) return { cluster: bundle.cluster, bundle };
  note(`${findingsText(`The join bundle of ${bundle.name}`, [conflict])}Nothing was changed on this host.`);
  process.exitCode = EXIT_CONFIG;
  return "conflict";
}

/** The systemd units expect the default directories. */
function canUseUnits({ etc, data }: JoinFlags): boolean {
  return hasSystemd() && etc === DEFAULT_DIRECTORIES.etc && data === DEFAULT_DIRECTORIES.data;
}

/** The check must see what the agent will see, so this first loads its variables and creates its Unix user. */
async function prepareAndCheckHost(received: Received, flags: JoinFlags): Promise<readonly Finding[]> {
  const { cluster, bundle } = received;
  const { etc, start } = flags;
  const config = resolve(etc, `${cluster}.toml`);
  const environmentFile = resolve(etc, `${cluster}.env`);
  const findings = restrictEnvironmentFiles(etc, cluster);
  const planned = bundle?.variables && planVariables(environmentFile, bundle.variables);
  if (planned !== undefined) findings.push(...planned.findings);
  const content = planned === undefined ? bytesOf(environmentFile) : Buffer.from(planned.text);
  findings.push(...loadEnvironmentFile(content, environmentFile, { isForSystemd: hasSystemd() || !start }));

  const checked = await checkStaged(received, flags, async (staged) => {
    const options = {
      staged,
      keepsVariables: planned?.isNew !== true,
      started: canUseUnits(flags) ? ensureStartedSettings(cluster) : undefined,
    };
    if (start && canUseUnits(flags)) {
      createUser(); // The check tests the checkpoint store as the agent's user.
      // If this host runs both kinds of agent, the router gets its own user, so that neither can read the other's keys.
      if (bundle?.shares_host === true) giveRouterOwnUser(staged?.config ?? config, process.env);
      return checkAgent(config, process.env, { ...options, purpose: "join-with-units" });
    }
    if (bundle?.shares_host === true)
      note(
        "This router shares a worker's host. Run the two agents as different users, or each can read the other's keys.",
      );
    return checkAgent(config, process.env, { ...options, purpose: start ? "join-in-foreground" : "join" });
  });
  return [...findings, ...checked];
}

/**
 * Loads the file's variables into this process, normally as systemd would read them. `isForSystemd` is false only if
 * the agent is started now on a host without systemd. Lines that systemd would misread then get their intended meaning.
 */
function loadEnvironmentFile(
  content: Uint8Array,
  file: string,
  { isForSystemd }: { isForSystemd: boolean },
): readonly Finding[] {
  const { variables: asSystemdReads, meant: asIntended, findings } = readEnvironmentFile(content, file);
  // Warn of variables that are set only in this shell, because a systemd unit will not inherit them.
  const shellFindings = hasSystemd() ? checkShellOnlyVariables(process.env, asSystemdReads, file) : [];
  Object.assign(process.env, isForSystemd ? asSystemdReads : asIntended);
  return [...findings, ...shellFindings];
}
