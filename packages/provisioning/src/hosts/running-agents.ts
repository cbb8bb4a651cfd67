/**
 * Protects the agents that are already running on a host from a join bundle that does not belong there, such as one for
 * another node or with a port that is in use. `patina join` calls this before its full check, which cannot
 * tell that the bundle was meant for another host.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { asAppError } from "@patina/base";
import { bindFailure } from "@patina/daemon";
import { DataDir } from "@patina/data-dir";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { memberNameOf } from "@patina/security";
import { parseAddress } from "@patina/system";
import { parse } from "smol-toml";
import { z } from "zod";
import { type Finding, problem } from "../finding.ts";
import type { Directories } from "./install.ts";
import type { JoinBundle } from "./join-bundle.ts";

const listener = z.object({ address: z.string().optional() }).optional();
const listeners = z.object({ gossip: listener, dns: listener });

export function isAgentRunning(nodeDir: string): boolean {
  try {
    DataDir.assertUnused(nodeDir);
    return false;
  } catch (thrown) {
    // A directory that cannot be used for another reason is reported by the full check, or by the agent's start.
    return asAppError(thrown).code === "data-dir-in-use";
  }
}

/** Returns the conflict, or undefined if the bundle can be installed without harming a running agent. */
export async function conflictOnHost(bundle: JoinBundle, { etc, data }: Directories): Promise<Finding | undefined> {
  const { cluster } = bundle;
  const nodeDir = (clusterName: string): string => join(data, clusterName, "node");
  const installedClusters = existsSync(etc)
    ? readdirSync(etc).flatMap((name) => /^([^.]+)\.toml$/.exec(name)?.[1] ?? [])
    : [];
  const runningClusters = installedClusters.filter((it) => isAgentRunning(nodeDir(it)));
  // If this cluster's agent is running, the bundle updates it. It must name the same node, and a usable DNS address.
  if (runningClusters.includes(cluster))
    return nodeIdConflict(bundle, nodeDir(cluster)) ?? (await dnsAddressConflict(bundle, etc));
  // Look for a running agent of the other tier: a worker if the bundle is a router's, and otherwise a router.
  const neighbour = runningClusters.find((it) =>
    cluster === GLOBAL_CLUSTER ? it !== GLOBAL_CLUSTER : it === GLOBAL_CLUSTER,
  );
  if (neighbour === undefined) return undefined;
  // An agent that was installed earlier, or has local settings, may not use the ports in its bundle, so they are not
  // tested.
  if (installedClusters.includes(cluster) || overridesAddress(etc, cluster, "gossip")) return undefined;
  return gossipPortConflict(bundle, neighbour);
}

/** Returns a problem if the bundle's gossip address is in use. `neighbour` is the running agent's cluster. */
async function gossipPortConflict(bundle: JoinBundle, neighbour: string): Promise<Finding | undefined> {
  const address = listenersIn(bundle.config).gossip?.address;
  if (address === undefined || (await bindFailure(address))?.code !== "EADDRINUSE") return undefined;
  return problem(
    "addresses",
    `an agent of ${neighbour} runs on this host, and ${address} is in use`,
    "A router can share a host if the worker is added first, and both are added with exactly the same --address. `patina fleet list` shows the addresses.",
  );
}

function nodeIdConflict({ cluster, name, files }: JoinBundle, nodeDir: string): Finding | undefined {
  const certificate = files.find(({ path }) => path === `tls/${cluster}/member.crt`);
  const bundleNode = certificate && memberNameOf(new X509Certificate(certificate.text))?.node;
  const node = DataDir.nodeIdIn(nodeDir);
  if (bundleNode === undefined || node === undefined || bundleNode === node) return undefined;
  return problem(
    "data directory",
    `${nodeDir} belongs to node ${node}, which is running, and the join bundle of ${name} names node ${bundleNode}`,
    `Check the address of ${name} with \`patina fleet list\`. To replace the running agent, stop it and move that directory away first.`,
  );
}

/** Returns a problem if the bundle changes the DNS address to one on which the agent could not listen. */
async function dnsAddressConflict({ cluster, config }: JoinBundle, etc: string): Promise<Finding | undefined> {
  const wanted = listenersIn(config).dns?.address;
  if (wanted === undefined || overridesAddress(etc, cluster, "dns")) return undefined;
  const currentAddress = listenersIn(readIfExists(join(etc, `${cluster}.toml`))).dns?.address;
  const failure = currentAddress === wanted ? undefined : await bindFailure(wanted);
  // If the port stays the same, the running agent itself may be holding it, and releases it when it restarts.
  const isAgentsPort = currentAddress !== undefined && parseAddress(currentAddress).port === parseAddress(wanted).port;
  if (failure === undefined) return undefined;
  if (failure.code === "EADDRINUSE" && isAgentsPort) return undefined;
  return problem(
    "addresses",
    `dns.address: cannot listen on ${wanted}: ${failure.message}`,
    `Choose another address with \`patina fleet init --dns ADDRESS\`, or for this host alone in ${join(etc, `${cluster}.local.toml`)}.`,
  );
}

/** Whether the host overrides the bundle's address for this section, in its local settings or its variables. */
function overridesAddress(etc: string, cluster: string, section: "gossip" | "dns"): boolean {
  if (listenersIn(readIfExists(join(etc, `${cluster}.local.toml`)))[section]?.address !== undefined) return true;
  return new RegExp(`${section}_+address`, "i").test(readIfExists(join(etc, `${cluster}.env`)));
}

function readIfExists(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

function listenersIn(toml: string): z.infer<typeof listeners> {
  try {
    return listeners.parse(parse(toml));
  } catch {
    return {}; // The full check reports an invalid file.
  }
}
