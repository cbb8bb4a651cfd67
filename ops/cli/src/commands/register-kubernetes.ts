/**
 * Runs `patina register --kubernetes NAME`, which keeps a machine row for each selected pod until a signal arrives. It
 * writes through any of the agents that `--agent` lists, and waits until one of them is up. With `--leave`, it deletes
 * the rows and exits instead, without waiting for an agent or contacting Kubernetes.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { formatAddress, sourceOfCluster } from "@patina/endpoints";
import { rememberClusterOfUrl, useCaller } from "@patina/operator";
import { keepClusterRegistered, leaveCluster, waitForAgent } from "@patina/registrar";
import { configDir } from "../contexts/contexts.js";
import { localAgent } from "../contexts/local-agent.js";
import { notRegionalAgentError, type RegistrarFlags, say, stopAtSignals } from "./register-process.js";

export interface KubernetesFlags extends RegistrarFlags {
  readonly kubernetesApi?: string;
  readonly kubernetesAccount: string;
  readonly namespace?: string;
}

export async function registerCluster(name: string, flags: KubernetesFlags): Promise<void> {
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
    return (await client.call(API.getLiveness)).cluster ?? "";
  } catch (thrown) {
    if (attemptsLeft <= 1 || asAppError(thrown).code !== "agent-unreachable") throw thrown;
    return regionAt(client, attemptsLeft - 1);
  }
}
