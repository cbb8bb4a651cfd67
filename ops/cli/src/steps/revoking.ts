/**
 * Sends the revocation of a token, certificate or host to the agents, for commands such as `patina revoke` and `patina
 * workers remove --revoke`. Revocations also spread by gossip, but gossip does not reach an agent behind a network
 * partition. The command therefore contacts every affected agent directly, and reports those that it cannot reach.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError, messageOf, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import {
  agentsOfCluster,
  certificateFor,
  findAgent,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  mapLimited,
} from "@patina/operator";
import { hostId } from "@patina/security";
import { note } from "../output.ts";
import type { Kept } from "./issued-tokens.ts";

const NOTIFY_TIMEOUT_MS = 3000;

export type Revoked = Answer<typeof API.revoke>;

type SendRevocation = (client: PatinaClient) => Promise<Revoked>;

export async function revokeCredential(fleet: Fleet, cluster: string, id: string, keep: Kept = []): Promise<Revoked> {
  return revokeAtEach(agentsOfCluster(fleet, cluster), cluster, revocationOf(id, keep));
}

/**
 * Revokes a host wherever its certificate is accepted. A host of `iad` is revoked in `iad` and at the routers. A router
 * is revoked at the other routers and in all regions. `api` is the host's URL. The host may be compromised, so its
 * response is ignored, and it is never sent the operator's token.
 */
export async function revokeHost(
  fleet: Fleet,
  cluster: string,
  node: string,
  api: string | undefined,
): Promise<Revoked> {
  const request = revocationOf(hostId(cluster, node));
  const others = agentsOfCluster(fleet, cluster).filter((agent) => agent.api !== api);
  // A failure in the host's own cluster is thrown only at the end, so that the other tier is still notified.
  const [ownClusterResult] = await Promise.allSettled([revokeAtEach(others, cluster, request)]);
  const otherTier = cluster === GLOBAL_CLUSTER ? Object.values(fleet.regions).flat() : fleet.global;
  await notifyEach(otherTier, request, "until the next heartbeat between the tiers");
  if (api !== undefined && certificateFor(fleet, cluster, process.env) !== undefined) {
    // Tell the host too, so that its agent stops serving outdated data. This is safe only because the command is
    // authenticating with a certificate, and so sends no token.
    await request(new PatinaClient(api, { timeoutMs: NOTIFY_TIMEOUT_MS })).catch(() => undefined);
  }
  if (ownClusterResult.status === "rejected") throw ownClusterResult.reason;
  return ownClusterResult.value;
}

/**
 * Builds the request. Revoking a credential also deletes the tokens that it has issued, except those in `keep`. Every
 * agent must be sent that list, because an agent without it would delete those too, and the deletion would replicate.
 */
function revocationOf(id: string, keep: Kept = []): SendRevocation {
  return async (client) => client.call(API.revoke, { body: { id, ...(keep.length > 0 && { keep }) } });
}

/**
 * Revokes at the first reachable agent, and returns its response. The request is safe to repeat, and then goes to all
 * agents. Failures in that second pass are only reported on stderr.
 */
export async function revokeAtEach(
  agents: readonly FleetAgent[],
  cluster: string,
  request: SendRevocation,
): Promise<Revoked> {
  const answer = await request(await anyAgent(agents, cluster));
  await notifyEach(agents, request, "until it hears from its peers");
  return answer;
}

/**
 * Finds a reachable agent. Agents are probed in parallel, because hosts are often revoked when many of them are down.
 */
async function anyAgent(agents: readonly FleetAgent[], cluster: string): Promise<PatinaClient> {
  let found: PatinaClient | undefined;
  await mapLimited(agents, async (agent) => {
    if (found !== undefined) return;
    const client = await findAgent([agent], cluster).catch(() => undefined);
    found ??= client; // Another probe may have succeeded meanwhile.
  });
  // If none responded, probe the first agent again without catching the error, so that the user sees the cause.
  return found ?? findAgent(agents.slice(0, 1), cluster);
}

/** `until` completes the warning for an agent that was not reached, and says how long it may accept the credential. */
async function notifyEach(agents: readonly FleetAgent[], request: SendRevocation, until: string): Promise<void> {
  await mapLimited(agents, async ({ name, api }) => {
    await request(new PatinaClient(api, { timeoutMs: NOTIFY_TIMEOUT_MS })).catch((thrown: unknown) => {
      const { code, message } = asAppError(thrown);
      if (code === "row-absent") return; // Gossip has removed the token there already.
      // If the command has revoked its own credential, this rejection shows that the agent already has the revocation.
      if (code === "credential-refused" && message.includes("revoked")) return;
      note(`${name} may accept the credential ${until}: ${messageOf(thrown)}`);
    });
  });
}

export function revokedText(what: string, { tokens = [] }: Revoked): string {
  const tokenLines = tokens.map(({ id, name, right }) => printable(`  and token ${id} (${right}) ${name}`.trimEnd()));
  return [`${what} is revoked`, ...tokenLines, ""].join("\n");
}
