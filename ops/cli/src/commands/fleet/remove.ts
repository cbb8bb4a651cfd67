/** Removes a host from the operator's fleet directory, and revokes its certificate, for `patina workers remove --revoke`. */
import { PatinaClient } from "@patina/api/client";
import { isUpFor, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import {
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  mapLimited,
  rememberClusterOfUrl,
  useCaller,
} from "@patina/operator";
import { apiOf, type FleetDir, type FleetHost, signersAuthorityIn, withNeighboursMarked } from "@patina/provisioning";
import { selectedContext } from "../../contexts/contexts.ts";
import { rememberedFleet } from "../../contexts/remembered-fleets.ts";
import { note } from "../../output.ts";
import { revokedText, revokeHost } from "../../steps/revoking.ts";
import { warnOfRevokedNeighbour } from "./revoked-neighbour.ts";

/**
 * Removes the host's entry. `how` says what happens to its certificate:
 *
 *   revoke       revoke the certificate now, and delete its key from the directory
 *   revoked      only delete the key, because the caller has already revoked the certificate
 */
export async function removeFromDirectory(
  dir: FleetDir,
  host: FleetHost,
  how: "revoke" | "revoked",
  { force = false }: { readonly force?: boolean } = {},
): Promise<void> {
  const { cluster, name } = host;
  // A revocation needs the host's node id, which `nodeOf` reads from the directory's copy of the certificate. If that
  // copy is missing, the certificate cannot be revoked here, and stays valid.
  const nodeId = dir.nodeOf(host);
  const staysValid = nodeId === undefined;
  // Revoke first. If the command is interrupted, the host is then still listed, and the command can be run again.
  if (staysValid) note(`The certificate of ${name} stays valid until it expires.`);
  else if (how === "revoke") await revoke(dir, host, nodeId);

  const planBefore = dir.read();
  const otherHosts = planBefore.machines.filter((each) => each.cluster !== cluster || each.name !== name);
  const remaining = { ...planBefore, machines: otherHosts };
  const plan = withNeighboursMarked(remaining, host, force);
  dir.write(plan);
  if (!staysValid) dir.deleteHostCredentials(host);
  for (const each of plan.machines) if (each.address === host.address) warnOfRevokedNeighbour(each);

  const routersBefore = planBefore.machines.filter((it) => it.cluster === GLOBAL_CLUSTER);
  const wasLastRouter = cluster === GLOBAL_CLUSTER && routersBefore.length === 1;
  if (wasLastRouter && planBefore.regions.length === 1)
    note(
      "The fleet has no routers now. Add one, or make it standalone as ops/guide/operate/regions.md#returning-to-a-standalone-fleet describes.",
    );
  if (host.signer !== true) return;
  if (!otherHosts.some((it) => it.cluster === cluster && it.signer === true))
    note(
      `${cluster} has no signer now, so enrolled hosts get no certificates or keys. Add one before you rotate: patina fleet add NAME --region ${cluster} --address HOST --signer --ssh`,
    );
  note(
    `This host has the key of the signers' CA, which stays valid until you replace it: patina fleet rotate --region ${cluster}`,
  );
}

/**
 * Revokes the host's certificate, and prints a warning instead of throwing if the revocation fails. A lost region has
 * no agent left to record a revocation, but the operator must still be able to remove its hosts.
 */
async function revoke(dir: FleetDir, host: FleetHost, node: string): Promise<void> {
  const { cluster, name } = host;
  const listed = dir.agents();
  useCaller(listed, process.env);
  // The directory does not list enrolled hosts, but they must learn of the revocation too, so `discoverEnrolledAgents`
  // adds them to the listed agents.
  const hasSigners = cluster !== GLOBAL_CLUSTER && (await signersAuthorityIn(dir.authorityDir(cluster))) !== undefined;
  try {
    const fleet = hasSigners ? await discoverEnrolledAgents(listed, cluster, apiOf(host)) : listed;
    const outcome = await revokeHost(fleet, cluster, node, apiOf(host));
    note(revokedText(`${name} (node ${node})`, outcome).trimEnd());
  } catch (thrown) {
    const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster} --keep-rows`;
    note(`${name} is NOT revoked in ${cluster}: ${messageOf(thrown)}`);
    note(`When an agent runs there, run: patina workers remove ${node} --revoke ${where}`);
  }
}

const TIMEOUT_MS = 3000;
/** The maximum number of agents that are queried for the region's members in one attempt. */
const ASKED_MAX = 20;

/**
 * Returns the fleet with the region's other running members added. If all listed agents are down, the function tries
 * addresses from the routers and from the operator's context. It never queries the agent at `distrusted`, which is the
 * host being revoked. The operator's credentials must already be loaded (`useCaller`).
 *
 * Hosts that enrol themselves are never added to the fleet directory, but a revocation must reach them too.
 */
async function discoverEnrolledAgents(fleet: Fleet, region: string, distrusted: string): Promise<Fleet> {
  const listed = fleet.regions[region] ?? [];
  const apis = listed.map(({ api }) => api);
  const membersAtAny = async (candidates: readonly string[]): Promise<string[] | undefined> => {
    const apisToAsk = [...new Set(candidates)].filter((api) => api !== distrusted).slice(0, ASKED_MAX);
    return Promise.any(apisToAsk.map(async (api) => membersAt(api, region))).catch(() => undefined);
  };
  let running = await membersAtAny(apis);
  if (running === undefined) {
    const fallbackApis = [...(await apisKnownToRouters(fleet.global, region)), ...apisFromContext(region)];
    running = await membersAtAny(fallbackApis.filter((api) => !apis.includes(api)));
  }
  const enrolled = [...new Set(running)]
    .filter((api) => !apis.includes(api))
    .map((api) => ({ name: new URL(api).host, api }));
  // Record each new agent's region, so that requests to it use that region's credential.
  for (const { api } of enrolled) rememberClusterOfUrl(api, region);
  return { ...fleet, regions: { ...fleet.regions, [region]: [...listed, ...enrolled] } };
}

/** Returns the API URLs of the members that this agent sees running. Throws if it belongs to another cluster. */
async function membersAt(api: string, region: string): Promise<string[]> {
  rememberClusterOfUrl(api, region);
  const { cluster, self, members } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listMembers);
  if (cluster.name !== region) throw new Error(`${api} belongs to ${cluster.name}`);
  return [self, ...members].flatMap(({ state, meta }) =>
    isUpFor("work", state) && URL.canParse(meta.api) ? meta.api : [],
  );
}

/** Returns the API URLs that the region has published to the routers. */
async function apisKnownToRouters(routers: readonly FleetAgent[], region: string): Promise<string[]> {
  const answers = await mapLimited(routers, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions).catch(() => undefined),
  );
  return answers.flatMap((answer) => answer?.regions.find((it) => it.region === region)?.apis ?? []);
}

/**
 * Returns the region's addresses that earlier commands discovered through PATINA_ADDR or `patina context`. These may
 * belong to another fleet, so only HTTPS addresses are used, where the certificate proves which fleet responds.
 */
function apisFromContext(region: string): string[] {
  try {
    const url = (process.env["PATINA_ADDR"] ?? selectedContext(false)?.url)?.replace(/\/$/, "");
    if (url === undefined) return [];
    const agents = rememberedFleet(url)?.regions[region] ?? [{ api: url }];
    return agents.flatMap(({ api }) => (api.startsWith("https:") ? api : []));
  } catch {
    return []; // The context is optional here, so an invalid one must not fail the command.
  }
}
