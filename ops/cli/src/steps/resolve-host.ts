/**
 * Works out which member of a cluster the operator means, for `patina workers remove`. The argument
 * can be a name (`iad-3`), an address (`10.0.0.7`), or a node id or its prefix (`5f3a9c1e`). Names and addresses take
 * precedence over ids.
 */
import { AppError, isNodeId } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOfCluster, findAgent, type Fleet } from "@patina/operator";

type Membership = Answer<typeof API.listMembers>;

/** A shorter prefix could be a mistyped name, and a revocation cannot be reverted. */
const PREFIX_DIGITS_MIN = 8;

/** Throws `member-unknown` if no node matches, and `bad-request` if several do. */
export async function findHost(
  fleet: Fleet,
  cluster: string,
  given: string,
): Promise<{ node: string; api: string | undefined; worker: string | undefined }> {
  const agents = agentsOfCluster(fleet, cluster);
  const namedAgents = agents.filter(({ name }) => name === given);
  // The host in question is asked last, because it may be down or compromised.
  const client = await findAgent([...agents.filter(({ name }) => name !== given), ...namedAgents], cluster);
  const membership = await client.call(API.listMembers);
  const { workers = [] } = (await client.callIfRouteExists(API.listWorkers)) ?? {};

  const { self, members, names: routerNames = {} } = membership;
  const apiByNode = new Map([self, ...members].map(({ nodeId, meta }) => [nodeId, meta.api]));
  const isGivenAddress = (api: string): boolean => api === namedAgents[0]?.api || URL.parse(api)?.hostname === given;
  const byNameOrAddress = [
    ...workers.filter(({ worker }) => worker === given).map(({ node }) => node),
    ...Object.keys(routerNames).filter((node) => routerNames[node] === given),
    ...[...apiByNode].filter(([, api]) => isGivenAddress(api)).map(([node]) => node),
  ];
  const matches = [...new Set(byNameOrAddress.length > 0 ? byNameOrAddress : nodesWithPrefix(membership, given))];

  const [node] = matches;
  if (node === undefined)
    throw new AppError("member-unknown", `${cluster} has no host ${given}`, {
      hint: "`patina members` lists the hosts. For a host that is no longer a member, give its full node id or, with --revoke, its name in the fleet directory.",
    });
  if (matches.length > 1) {
    const nodes = matches.map((id) => describeNode(membership, id)).join(", ");
    throw new AppError("bad-request", `${given} matches the nodes ${nodes}`, { hint: "Name one of them." });
  }
  return { node, api: apiByNode.get(node), worker: workers.find((it) => it.node === node)?.worker };
}

/** Also searches evicted members, and `unheard` ones, with which the agent has had no contact since it started. */
function nodesWithPrefix({ self, members, unheard = [], evicted = [] }: Membership, prefix: string): string[] {
  if (prefix.length < PREFIX_DIGITS_MIN) return [];
  const ids = [...[self, ...members, ...unheard].map(({ nodeId }) => nodeId), ...evicted];
  // A full node id is accepted even if the cluster no longer knows it.
  if (isNodeId(prefix)) ids.push(prefix);
  return ids.filter((id) => id.startsWith(prefix));
}

function describeNode({ self, members }: Membership, id: string): string {
  const member = [self, ...members].find(({ nodeId }) => nodeId === id);
  return `${id} (${member?.state ?? "no member"})`;
}
