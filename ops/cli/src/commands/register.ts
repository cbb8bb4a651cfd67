/**
 * Implements `patina register`, which runs a registrar until it is stopped. A registrar watches a worker's containers
 * and services, or a Kubernetes cluster's pods, and keeps a machine row up to date for each. This file validates the
 * flags and connects to the agent. The registrar itself is in @patina/registrar.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, messageOf, printable } from "@patina/base";
import { API } from "@patina/contract";
import { formatAddress, parseAddress, sourceOfCluster } from "@patina/endpoints";
import { learnApi, useCaller } from "@patina/operator";
import {
  ConsulApi,
  keepClusterRegistered,
  keepRegistered,
  leave,
  leaveCluster,
  waitForAgent,
  type Worker,
} from "@patina/registrar";
import { Command, Option } from "commander";
import { configDir } from "../contexts/contexts.js";
import { localAgent } from "../contexts/local-agent.js";
import { onCtrlC } from "../operations/interruption.js";
import { note } from "../output.js";

interface RegisterFlags {
  readonly agent?: string;
  readonly kubernetes?: string;
  readonly kubernetesApi?: string;
  readonly kubernetesAccount: string;
  readonly namespace?: string;
  readonly address?: string;
  readonly docker?: string;
  readonly internal?: boolean;
  readonly network?: string;
  readonly composeNames?: "service" | "project";
  readonly services?: string;
  readonly consul?: string;
  readonly consulCatalog?: string;
  readonly fromConsul?: boolean;
  readonly onlyPassing?: boolean;
  readonly state?: string;
  readonly leave?: boolean;
}

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const NAME_A_SOURCE = "Add --docker, --services DIR, --consul or --from-consul.";

/**
 * Logs a line with control characters escaped. Ids, file names and errors come from other programs, and could otherwise
 * forge log lines.
 */
const say: Worker["say"] = (text, priority) => note(printable(text), priority);

export function addRegister(program: Command): void {
  const workerOnlyOptions = [
    "docker",
    "services",
    "consul",
    "consulCatalog",
    "fromConsul",
    "internal",
    "address",
    "onlyPassing",
  ];
  withFlags(program.command("register"))
    .description("register and health-check this worker's containers and services, or register Kubernetes pods")
    .addOption(
      new Option(
        "--kubernetes <cluster>",
        "register the pods of Services labelled patina/app, under this cluster name; --agent may then list several URLs",
      ).conflicts(workerOnlyOptions),
    )
    .option(
      "--kubernetes-api <url>",
      "the URL of the Kubernetes API server (default: taken from this pod's environment)",
    )
    .option(
      "--kubernetes-account <dir>",
      "the service account directory, which holds `token` and `ca.crt`",
      SERVICE_ACCOUNT,
    )
    .option("--namespace <name>", "watch only this Kubernetes namespace, and change only its rows")
    .action(register);
}

/**
 * Validates flags that a systemd unit will later pass to `patina register`. Throws `bad-request` if they are invalid.
 */
export function checkRegisterFlags(words: readonly string[]): void {
  const command = withFlags(
    new Command()
      .helpOption(false)
      .exitOverride()
      .configureOutput({ writeErr: () => undefined }),
  );
  try {
    command.parse(words, { from: "user" });
  } catch (cause) {
    const hint = "`patina register --help` lists its flags.";
    throw new AppError("bad-request", `--register: ${messageOf(cause).replace(/^error: /, "")}`, { cause, hint });
  }
  const { docker, services, consul, fromConsul } = command.opts<RegisterFlags>();
  if ((docker ?? services ?? consul ?? fromConsul) === undefined)
    throw new AppError("bad-request", "--register: there is nothing to register", { hint: NAME_A_SOURCE });
}

function withFlags(command: Command): Command {
  return command
    .addOption(
      new Option("--docker [socket]", "register the containers of Docker or Podman").preset("/var/run/docker.sock"),
    )
    .option("--internal", "register the containers' own addresses instead of published ports")
    .addOption(
      new Option("--network <name>", "use the containers' own addresses in this network").implies({ internal: true }),
    )
    .addOption(
      new Option(
        "--compose-names <form>",
        "name Compose apps SERVICE or PROJECT-SERVICE (default: service, with a warning if projects share a service name)",
      ).choices(["service", "project"]),
    )
    .option("--services <dir>", "register the services defined by the TOML, JSON and HCL files in this directory")
    .addOption(
      new Option("--consul [address]", "accept service registrations through Consul's API at this address").preset(
        "127.0.0.1:8500",
      ),
    )
    .option("--consul-catalog <url>", "forward Consul lookups to this [consul] listener (default: this worker's agent)")
    .addOption(
      new Option("--from-consul", "mirror the services of this host's Consul agent, at CONSUL_HTTP_ADDR").conflicts([
        "consul",
        "consulCatalog",
        "leave",
      ]),
    )
    .option("--only-passing", "treat a health check with the status warning as failed")
    .addOption(
      new Option(
        "--state <dir>",
        "the directory in which services are saved across restarts (default: ~/.config/patina)",
      ).env("STATE_DIRECTORY"),
    )
    .option(
      "--agent <url>",
      "this worker's agent, as a URL or unix:/PATH (default: the agent started by `patina join` or `npm start`)",
    )
    .option("--address <host>", "the address at which other hosts reach this worker (default: its agent's address)")
    .addOption(
      new Option("--leave", "remove all registered rows of this worker, cluster or namespace, and exit").conflicts([
        "docker",
        "services",
        "consul",
      ]),
    );
}

async function register(flags: RegisterFlags): Promise<void> {
  const { docker, services, consul, network, composeNames } = flags;
  if (flags.kubernetes !== undefined) return registerCluster(flags.kubernetes, flags);
  if ((flags.kubernetesApi ?? flags.namespace) !== undefined)
    throw new AppError("bad-request", "--kubernetes-api and --namespace need a cluster", {
      hint: "Add --kubernetes NAME.",
    });
  if ((docker ?? services ?? consul ?? flags.fromConsul ?? flags.leave) === undefined)
    throw new AppError("bad-request", "there is nothing to register", { hint: NAME_A_SOURCE });
  const client = new PatinaClient(flags.agent ?? localAgent());
  // `--leave` runs once and exits, so it has no `stop`. Otherwise the registrar runs until a signal arrives.
  const stop = flags.leave === true ? undefined : stopAtSignals();
  const self = await askAgent(async () => identify(client, flags.address), stop);
  if (self === undefined) return; // A signal arrived while waiting for the agent.
  const worker = {
    client,
    self,
    isHostFixed: flags.address !== undefined,
    stateDir: flags.state ?? configDir(),
    say,
  };
  if (stop === undefined) return leave(worker);
  const sources = {
    docker:
      docker === undefined ? undefined : { socket: docker, isInternal: flags.internal === true, network, composeNames },
    servicesDir: services,
    consul: consul === undefined ? undefined : { address: consul, catalog: flags.consulCatalog },
    fromConsul: flags.fromConsul === true ? new ConsulApi(process.env) : undefined,
    isOnlyPassing: flags.onlyPassing === true,
  };
  await keepRegistered(worker, sources, stop.signal).finally(() => stop.abort());
}

async function registerCluster(name: string, flags: RegisterFlags): Promise<void> {
  if (sourceOfCluster(name) === undefined)
    throw new AppError("bad-request", `--kubernetes ${name}: cannot be a cluster's name`, {
      hint: "Use up to 63 lower-case letters, digits, dots or dashes.",
    });
  // `--leave` only deletes rows and exits, so it needs neither the API server's `url` nor a `stop`.
  const url = flags.leave === true ? undefined : apiServerOf(flags);
  const { namespace } = flags;
  const source = sourceOfCluster(name, namespace);
  if (source === undefined)
    throw new AppError("bad-request", `--namespace ${namespace}: cannot be a namespace's name`, {
      hint: "`kubectl get namespaces` lists the names.",
    });
  const agents = agentsIn(flags.agent ?? localAgent());
  const client = new PatinaClient(agents);
  // Load the user's credentials. The fleet is empty because the agents' region is not known yet.
  useCaller({ regions: {}, global: [] }, process.env);
  const stop = url === undefined ? undefined : stopAtSignals();
  const region = await askAgent(async () => identifyRegion(client, agents), stop);
  if (region === undefined) return; // A signal arrived while waiting for an agent.
  const parts = { client, source, stateDir: flags.state ?? configDir(), say };
  if (url === undefined || stop === undefined) return leaveCluster(parts);
  say(`registering the pods of ${name} in ${region}. The rows stay when this command exits.`);
  const place = { url, accountDir: flags.kubernetesAccount, namespace };
  await keepClusterRegistered(parts, place, stop.signal).finally(() => stop.abort());
}

function agentsIn(list: string): string[] {
  const agents = list.split(",");
  const bad = agents.find((agent) => !/^(https?:\/\/|unix:)./.test(agent));
  if (bad === undefined) return agents;
  throw new AppError("bad-request", `--agent: "${bad}" is not a URL`, {
    hint: "Write https://HOST:PORT, and separate several URLs with commas.",
  });
}

/**
 * Retries a request until the agent is up, or returns undefined once `stop` is aborted. `--leave` passes no `stop`, and
 * so fails immediately if the agent is down.
 */
async function askAgent<T>(ask: () => Promise<T>, stop: AbortController | undefined): Promise<T | undefined> {
  return stop === undefined ? ask() : waitForAgent(ask, say, stop.signal);
}

async function identifyRegion(client: PatinaClient, agents: readonly string[]): Promise<string> {
  const region = await regionAt(client, agents.length);
  for (const agent of agents) learnApi(agent, region);
  // Only a worker's agent reports a worker name as `self`.
  if ((await client.callIfThere(API.listWorkers))?.self === undefined)
    throw notRegional(client, "Name agents of the cluster's region.");
  return region;
}

/**
 * Fetches the region's name, with one attempt per agent. An unresponsive agent uses up a whole call's timeout, and the
 * client then sends the next call to another agent.
 */
async function regionAt(client: PatinaClient, attemptsLeft: number): Promise<string> {
  try {
    return (await client.call(API.getLiveness)).cluster ?? "";
  } catch (thrown) {
    if (attemptsLeft <= 1 || asAppError(thrown).code !== "agent-unreachable") throw thrown;
    return regionAt(client, attemptsLeft - 1);
  }
}

function apiServerOf({ kubernetesApi }: RegisterFlags): string {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
  const url = kubernetesApi ?? (host === undefined ? "" : `https://${formatAddress(host, Number(port))}`);
  if (url.startsWith("https://") && URL.canParse(url)) return url;
  throw new AppError(
    "bad-request",
    url === "" ? "this command is not running in a pod, so the API server is unknown" : `${url} is not an https:// URL`,
    {
      hint: "Name it with --kubernetes-api https://HOST:PORT.",
    },
  );
}

function stopAtSignals(): AbortController {
  const stop = new AbortController();
  onCtrlC(() => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  return stop;
}

function notRegional({ url }: PatinaClient, hint: string): AppError {
  return new AppError("bad-request", `${url} is not a regional agent of this release`, { hint });
}

/** Asks the agent for its region, worker name and address, and returns them under the names that Consul uses. */
async function identify(client: PatinaClient, address: string | undefined): Promise<Worker["self"]> {
  // Load the user's credentials. Once the agent has named its region, `learnApi` selects the one to send.
  useCaller({ regions: {}, global: [] }, process.env);
  const { cluster: region = "" } = await client.call(API.getLiveness);
  learnApi(client.url, region);
  const { self: worker } = (await client.callIfThere(API.listWorkers)) ?? {};
  if (worker === undefined) throw notRegional(client, "Name this worker's own agent.");
  const text = address ?? (await client.call(API.listMembers)).self.address;
  const host = parseAddress(text)?.host;
  if (host === undefined) throw new AppError("bad-request", `--address ${text}: must be a name or an address`);
  return { datacenter: region, node: worker, host };
}
