/** Implements `patina register`, which runs a registrar until it is stopped. */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, messageOf, printable } from "@patina/base";
import { API } from "@patina/contract";
import { formatAddress, parseAddress, sourceOfCluster } from "@patina/endpoints";
import { nameClusterOfDefaultToken, rememberClusterOfUrl, useCaller } from "@patina/operator";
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
import { configDir } from "../contexts/contexts.ts";
import { localAgent } from "../contexts/local-agent.ts";
import { onCtrlC } from "../operations/interruption.ts";
import { note } from "../output.ts";

type RegisterFlags = WorkerFlags & KubernetesFlags & { readonly kubernetes?: string };

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const DOCKER_SOCKET = "/var/run/docker.sock";
const NAME_A_SOURCE = "Add --docker, --services DIR, --consul or --from-consul.";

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

function withFlags(command: Command): Command {
  return command
    .addOption(new Option("--docker [socket]", "register the containers of Docker or Podman").preset(DOCKER_SOCKET))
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
  if (flags.kubernetes !== undefined) return registerCluster(flags.kubernetes, flags);
  if (flags.kubernetesApi !== undefined || flags.namespace !== undefined)
    throw new AppError("bad-request", "--kubernetes-api and --namespace need a cluster", {
      hint: "Add --kubernetes NAME.",
    });
  if (sourceNames(flags).length === 0 && flags.leave !== true)
    throw new AppError("bad-request", "there is nothing to register", { hint: NAME_A_SOURCE });
  return registerWorker(flags);
}

function sourceNames({ docker, services, consul, fromConsul }: WorkerFlags): string[] {
  const flagsBySource = { docker, file: services, consul: consul ?? fromConsul };
  return Object.entries(flagsBySource).flatMap(([source, flag]) => (flag === undefined ? [] : source));
}

/**
 * Validates flags that a systemd unit will later pass to `patina register`, and returns the names of the sources that
 * they choose. Throws `bad-request` if they are invalid.
 */
export function checkRegisterFlags(words: readonly string[]): string[] {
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
  const sources = sourceNames(command.opts<RegisterFlags>());
  if (sources.length === 0)
    throw new AppError("bad-request", "--register: there is nothing to register", { hint: NAME_A_SOURCE });
  return sources;
}

interface WorkerFlags extends RegistrarFlags {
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
}

/** Waits for the worker's agent, except with `--leave`, which fails immediately if the agent is down. */
async function registerWorker(flags: WorkerFlags): Promise<void> {
  const client = new PatinaClient(flags.agent ?? localAgent());
  if (flags.leave === true) return leave(describeWorker(client, await identify(client, flags.address), flags));

  const { DOCKER_HOST: dockerHost = "" } = process.env;
  if (flags.docker === DOCKER_SOCKET && dockerHost !== "" && dockerHost !== `unix://${DOCKER_SOCKET}`)
    say(
      `The registrar ignores DOCKER_HOST, and reads ${DOCKER_SOCKET}. For another engine, give its socket to --docker.`,
    );
  const stop = stopAtSignals();
  const self = await waitForAgent(async () => identify(client, flags.address), say, stop.signal);
  if (self === undefined) return; // A signal arrived while waiting for the agent.
  const worker = describeWorker(client, self, flags);
  await keepRegistered(worker, sourcesToWatch(flags), stop.signal).finally(() => stop.abort());
}

/** Asks the agent for its region, worker name and address, and returns them under the names that Consul uses. */
async function identify(client: PatinaClient, address: string | undefined): Promise<Worker["self"]> {
  // Load the user's credentials. Once the agent has named its region, `rememberClusterOfUrl` selects the one to send.
  useCaller({ regions: {}, global: [] }, process.env, client.url);
  const { cluster: region } = await client.call(API.getLiveness);
  rememberClusterOfUrl(client.url, region);
  nameClusterOfDefaultToken(region);
  const { self: worker } = (await client.callIfRouteExists(API.listWorkers)) ?? {};
  if (worker === undefined) throw notRegionalAgentError(client, "Name this worker's own agent.");
  const text = address ?? (await client.call(API.listMembers)).self.address;
  const host = parseAddress(text)?.host;
  if (host === undefined) throw new AppError("bad-request", `--address ${text}: must be a name or an address`);
  return { datacenter: region, node: worker, host };
}

function describeWorker(client: PatinaClient, self: Worker["self"], { address, state }: WorkerFlags): Worker {
  return { client, self, isHostFixed: address !== undefined, stateDir: state ?? configDir(), say };
}

function sourcesToWatch(flags: WorkerFlags) {
  const { docker, services, consul, network, composeNames } = flags;
  const isInternal = flags.internal === true;
  return {
    docker: docker === undefined ? undefined : { socket: docker, isInternal, network, composeNames },
    servicesDir: services,
    consul: consul === undefined ? undefined : { address: consul, catalog: flags.consulCatalog },
    fromConsul: flags.fromConsul === true ? new ConsulApi(process.env) : undefined,
    isOnlyPassing: flags.onlyPassing === true,
  };
}

interface KubernetesFlags extends RegistrarFlags {
  readonly kubernetesApi?: string;
  readonly kubernetesAccount: string;
  readonly namespace?: string;
}

/** With `--leave`, this neither waits for an agent nor contacts Kubernetes. */
async function registerCluster(name: string, flags: KubernetesFlags): Promise<void> {
  if (sourceOfCluster(name) === undefined)
    throw new AppError("bad-request", `--kubernetes ${name}: cannot be a cluster's name`, {
      hint: "Use up to 63 lower-case letters, digits, dots or dashes.",
    });
  return flags.leave === true ? deletePodRows(name, flags) : watchPods(name, flags);
}

async function deletePodRows(name: string, flags: KubernetesFlags): Promise<void> {
  const { client, agents, source } = prepareClient(name, flags);
  await identifyRegion(client, agents);
  return leaveCluster({ client, source, stateDir: flags.state ?? configDir(), say });
}

async function watchPods(name: string, flags: KubernetesFlags): Promise<void> {
  const apiServer = { url: apiServerUrl(flags), accountDir: flags.kubernetesAccount, namespace: flags.namespace };
  const { client, agents, source } = prepareClient(name, flags);
  const stop = stopAtSignals();
  const region = await waitForAgent(async () => identifyRegion(client, agents), say, stop.signal);
  if (region === undefined) return; // A signal arrived while waiting for an agent.
  const registrar = { client, source, stateDir: flags.state ?? configDir(), say };
  say(`registering the pods of ${name} in ${region}. The rows stay when this command exits.`);
  await keepClusterRegistered(registrar, apiServer, stop.signal).finally(() => stop.abort());
}

function apiServerUrl({ kubernetesApi }: KubernetesFlags): string {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
  const url = kubernetesApi ?? (host === undefined ? "" : `https://${formatAddress(host, Number(port))}`);
  const hint = "Name it with --kubernetes-api https://HOST:PORT.";
  if (url === "")
    throw new AppError("bad-request", "this command is not running in a pod, so the API server is unknown", { hint });
  if (url.startsWith("https://") && URL.canParse(url)) return url;
  throw new AppError("bad-request", `${url} is not an https:// URL`, { hint });
}

/** Also returns `source`, a name made from the cluster and the namespace, which marks the rows of this command. */
function prepareClient(name: string, { namespace, agent }: KubernetesFlags) {
  const source = sourceOfCluster(name, namespace);
  if (source === undefined)
    throw new AppError("bad-request", `--namespace ${namespace}: cannot be a namespace's name`, {
      hint: "`kubectl get namespaces` lists the names.",
    });
  const agents = parseAgentUrls(agent ?? localAgent());
  const client = new PatinaClient(agents);
  // Load the user's credentials. The fleet is empty because the agents' region is not known yet.
  useCaller({ regions: {}, global: [] }, process.env);
  return { client, agents, source };
}

function parseAgentUrls(list: string): string[] {
  const agents = list.split(",");
  const bad = agents.find((agent) => !/^(https?:\/\/|unix:)./.test(agent));
  if (bad === undefined) return agents;
  throw new AppError("bad-request", `--agent: "${bad}" is not a URL`, {
    hint: "Write https://HOST:PORT, and separate several URLs with commas.",
  });
}

async function identifyRegion(client: PatinaClient, agents: readonly string[]): Promise<string> {
  const region = await regionAt(client, agents.length);
  for (const agent of agents) rememberClusterOfUrl(agent, region); // The region determines which credential is sent.
  nameClusterOfDefaultToken(region);
  // Only a worker's agent reports a worker name as `self`.
  if ((await client.callIfRouteExists(API.listWorkers))?.self === undefined)
    throw notRegionalAgentError(client, "Name agents of the cluster's region.");
  return region;
}

/**
 * Fetches the region's name, with one attempt per agent. An unresponsive agent uses up a whole call's timeout, and the
 * client then sends the next call to another agent.
 */
async function regionAt(client: PatinaClient, attemptsLeft: number): Promise<string> {
  try {
    return (await client.call(API.getLiveness)).cluster;
  } catch (thrown) {
    if (attemptsLeft <= 1 || asAppError(thrown).code !== "agent-unreachable") throw thrown;
    return regionAt(client, attemptsLeft - 1);
  }
}

interface RegistrarFlags {
  readonly agent?: string;
  /** The directory in which the registrar saves its state across restarts. */
  readonly state?: string;
  /** Delete the registered rows and exit. */
  readonly leave?: boolean;
}

/**
 * Logs a line with control characters escaped. Ids, file names and errors come from other programs, and could otherwise
 * forge log lines.
 */
const say: Worker["say"] = (text, priority) => note(printable(text), priority);

function stopAtSignals(): AbortController {
  const stop = new AbortController();
  onCtrlC(() => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  return stop;
}

function notRegionalAgentError({ url }: PatinaClient, hint: string): AppError {
  return new AppError("bad-request", `${url} is not a regional agent of this release`, { hint });
}
