/**
 * Implements `patina join`, which makes the host that it runs on a member of a fleet. The host gets its configuration
 * and keys either from a join bundle (`patina join FILE`), or by enrolling with a token at a signer, which is a worker
 * that issues certificates (`patina join URL --token TOKEN`). The command installs and checks these files, and then
 * starts the agent under systemd, or in the foreground if there is no systemd.
 */
import { existsSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { localConfigOf } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import {
  checkAgent,
  restrictEnvironmentFiles,
  conflictOnHost,
  createUser,
  enrol,
  type Finding,
  hasSystemd,
  type Installed,
  installJoinBundle,
  installRegisterFlags,
  installVariables,
  isAgentRunning,
  type JoinBundle,
  onlyInShell,
  readEnvironmentFile,
  readJoinBundle,
  separateRouter,
  startService,
  DEFAULT_DIRECTORIES,
} from "@patina/provisioning";
import { readTextFile } from "@patina/system";
import { type Command, Option } from "commander";
import { note } from "../output.js";
import { keepAgentRunning } from "./agent.js";
import { EXIT_CONFIG, findingsText } from "./check.js";
import { duration } from "./draining.js";
import { checkRegisterFlags } from "./register.js";

interface JoinFlags {
  readonly etc: string;
  readonly data: string;
  readonly start: boolean;
  readonly register?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly name?: string;
  readonly address?: string;
  readonly wait: number;
}

type Joined = Installed & Pick<JoinBundle, "cluster" | "register" | "variables" | "shares_host">;

const WAIT_MS = 300_000;
const READINESS_WITHIN_MS = 3000;
const URL_START = /^[a-z]+:\/\//i;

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
        .argParser(duration)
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
  const { etc, data, start, register } = flags;
  const registerArgs = register === undefined ? undefined : parseRegisterFlags(register);
  const install = sources.some((source) => URL_START.test(source)) ? installByToken : installFromFile;
  const joined = await install(sources, flags);
  if (joined === undefined) return;
  const { cluster, config, isKept } = joined;
  const fleetRegisterArgs = joined.register === undefined ? undefined : parseRegisterFlags(joined.register);
  if (isKept) {
    note(
      `${config} was changed by hand, so it was not updated. To apply the fleet's settings, move your changes to ${localConfigOf(config)}, delete the changed file, and join again.`,
    );
  }
  const environmentFile = resolve(etc, `${cluster}.env`);
  const permissionFindings = restrictEnvironmentFiles(etc, joined.shares_host);
  const variables = joined.variables && installVariables(environmentFile, joined.variables);
  // If the configuration or the variables have changed, a running agent needs a restart.
  const isNew = joined.isNew || variables?.isNew === true;
  const environmentFindings = [
    ...permissionFindings,
    ...(variables?.findings ?? []),
    ...useAgentsEnvironment(environmentFile, hasSystemd() || !start),
  ];
  // The systemd units expect the default directories.
  const startsUnits = start && hasSystemd() && etc === DEFAULT_DIRECTORIES.etc && data === DEFAULT_DIRECTORIES.data;
  if (startsUnits) createUser(); // The check below tests the store as the agent's user.
  if (joined.shares_host === true) {
    if (startsUnits) separateRouter(config, process.env);
    else
      note(
        "This router shares a worker's host. Run the two agents as different users, or each can read the other's keys.",
      );
  }
  const findings = [
    ...environmentFindings,
    ...(await checkAgent(config, process.env, startsUnits ? "join-with-units" : "join")),
  ];
  note(findingsText(config, findings).trimEnd());
  if (findings.some(({ level }) => level === "problem")) {
    process.exitCode = EXIT_CONFIG;
    return;
  }
  const registrar = installRegisterFlags(cluster, etc, registerArgs, fleetRegisterArgs);
  if (!start) return;
  if (hasSystemd()) {
    note("Starting the agent. It may wait for the cluster's data, or for a former host to give up its name.");
    const waitOptions = { waitMs: flags.wait, tell: note };
    const service = await startService(cluster, { etc, data }, { isNew, registrar }, process.env, waitOptions);
    note(`${service} ${await readinessText(resolve(data, cluster, "api.sock"))}`);
    if (registrar !== "none") note(`\`journalctl -u patina-register@${cluster}\` has the registrar's log.`);
    return;
  }
  const effectiveRegisterArgs = registerArgs ?? fleetRegisterArgs;
  if (effectiveRegisterArgs !== undefined)
    note(`There is no systemd here, so run this yourself: ${["patina register", ...effectiveRegisterArgs].join(" ")}`);
  if (isAgentRunning(resolve(data, cluster, "node"))) {
    note(
      isNew
        ? "The agent is still running with its old configuration. Restart it."
        : "The running agent loads the files within seconds.",
    );
    return;
  }
  note("There is no systemd here, so the agent runs until this command exits.");
  await keepAgentRunning(config);
}

/**
 * Describes whether the started agent is ready. It may not be: systemd considers it started after half a minute, but
 * waiting for its worker name can take a full minute.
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
 * Installs a join bundle. If the bundle conflicts with a running agent, reports that like a failed check, and returns
 * undefined.
 */
async function installFromFile([file = "", ...more]: readonly string[], flags: JoinFlags): Promise<Joined | undefined> {
  if (more.length > 0 || (flags.token ?? flags.tokenFile ?? flags.name ?? flags.address) !== undefined) {
    throw new AppError(
      "bad-request",
      "a join bundle cannot be combined with another source, a token, a name or an address",
      {
        hint: "To enrol with a token, name a signer by its URL, such as https://signer-1.internal:8080.",
      },
    );
  }
  const bundle = await readJoinBundle(file);
  if (flags.register !== undefined && bundle.cluster === GLOBAL_CLUSTER)
    throw new AppError("bad-request", "--register: a router has no services to register", {
      hint: "Use it on workers.",
    });
  const conflict = await conflictOnHost(bundle, flags);
  if (conflict === undefined) return { ...bundle, ...installJoinBundle(bundle, flags) };
  note(`${findingsText(`The join bundle of ${bundle.name}`, [conflict])}Nothing was changed on this host.`);
  process.exitCode = EXIT_CONFIG;
  return undefined;
}

async function installByToken(urls: readonly string[], flags: JoinFlags): Promise<Joined> {
  const wrong = urls.find((url) => !url.startsWith("https://") || !URL.canParse(url));
  if (wrong !== undefined) {
    throw new AppError("bad-request", `${wrong} is not an https:// URL`, {
      hint: "Use a URL that `patina fleet token` printed, such as https://signer-1.internal:8080.",
    });
  }
  const { etc, data, name, address, wait: waitMs } = flags;
  const token = (await tokenOf(flags)).trim();
  if (token === "") {
    throw new AppError("bad-request", "a host needs a join token to enrol", {
      hint: "Pass the token from `patina fleet token --region REGION` with --token, --token-file or PATINA_JOIN_TOKEN.",
    });
  }
  return enrol({ etc, data, urls, token, name, hostname: hostname(), address, waitMs, tell: note });
}

async function tokenOf({ token, tokenFile }: JoinFlags): Promise<string> {
  if (tokenFile === undefined) return token ?? process.env["PATINA_JOIN_TOKEN"] ?? "";
  if (tokenFile === "-") return textOf(process.stdin);
  return readTextFile(tokenFile, { code: "bad-request", hint: "Check --token-file." });
}

/**
 * Loads the agent's environment file into this process, so that the check sees the same variables as the agent, such as
 * S3 credentials. If a systemd unit will run the agent, the file is read as systemd reads it. Otherwise, lines that
 * systemd would misread get their intended meaning.
 */
function useAgentsEnvironment(file: string, hasUnit: boolean): readonly Finding[] {
  const { variables, meant, findings } = readEnvironmentFile(bytesOf(file), file);
  // Warn of variables that are set only in this shell, because a systemd unit will not inherit them.
  const unshared = hasSystemd() ? onlyInShell(process.env, variables, file) : [];
  Object.assign(process.env, hasUnit ? variables : meant);
  return [...findings, ...unshared];
}

function bytesOf(file: string): Uint8Array {
  try {
    return existsSync(file) ? readFileSync(file) : new Uint8Array();
  } catch (cause) {
    const hint = "Run this command as root.";
    throw new AppError("config-invalid", `cannot read ${file}: ${messageOf(cause)}`, { cause, hint });
  }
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
