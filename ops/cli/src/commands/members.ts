/**
 * Implements `patina members`, which lists each cluster's members and their gossip states, as one of its agents sees
 * them. An `unheard` member is known from the database, but has had no contact with that agent since the agent started.
 * The hidden `members evict` is the old name of `workers remove --keep-rows`.
 */
import { AppError, messageOf, EXIT } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { findRegionAgent, findRouter, type Fleet, isUnreachable } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { confirmOrReportDryRun, withDestructiveOptions, type DestructiveFlags } from "../operations/destructive.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";

type MembersDocument = Answer<typeof API.listMembers>;

export function addMembers(program: Command): void {
  const command = withCommon(program.command("members"))
    .option("--region <region>", "list only this region's members (default: all regions)")
    .option("--global", "list the routers of the global tier")
    .action(members);
  withDestructiveOptions(command.command("evict", { hidden: true }))
    .configureHelp({ showGlobalOptions: true })
    .description("evict a member that will not come back")
    .argument("<node>", "the member's node id, a prefix of that id, or its worker name")
    .action(async (node: string, _options: unknown, self: Command) => evict(node, self.optsWithGlobals()));
}

async function evict(
  prefix: string,
  options: CommonOptions & DestructiveFlags & { region?: string; global?: boolean },
): Promise<void> {
  const fleet = await loadFleet(options);
  const clusters = clustersOf(fleet, options);
  for (const cluster of clusters) {
    const client = cluster === "global" ? await findRouter(fleet) : await findRegionAgent(fleet, cluster);
    const { members: known, unheard = [] } = await client.call(API.listMembers);
    const { workers = [] } = (await client.callIfRouteExists(API.listWorkers)) ?? {};
    const nodeIds = [...known, ...unheard].map(({ nodeId }) => nodeId);
    const node = findMember(prefix, cluster, nodeIds, workers);
    if (node === undefined) continue;
    if (
      !(await confirmOrReportDryRun(options, [
        `evict node ${node} from ${cluster}, which then no longer waits for its writes`,
      ]))
    )
      return;
    await client.call(API.evictMember, { path: { node } });
    return print(options.output, { cluster, evicted: node }, () => `${cluster} evicted ${node}\n`);
  }
  throw new AppError("member-unknown", `no member of ${clusters.join(", ")} begins with ${prefix}`, {
    hint: "`patina members` lists them.",
  });
}

/** Returns the node id that a worker's name or, failing that, a prefix selects. Throws if it selects several. */
export function findMember(
  nameOrPrefix: string,
  cluster: string,
  nodeIds: readonly string[],
  workers: readonly { readonly worker: string; readonly node: string }[],
): string | undefined {
  const workerNodes = workers.filter(({ worker }) => worker === nameOrPrefix).map(({ node }) => node);
  const isName = workerNodes.length > 0;
  const matches = nodeIds.filter((id) => (isName ? workerNodes.includes(id) : id.startsWith(nameOrPrefix)));
  if (matches.length <= 1) return matches[0];
  if (isName) {
    throw new AppError("bad-request", `${matches.length} members of ${cluster} are named ${nameOrPrefix}`, {
      hint: `Give one of their node ids instead: ${matches.join(", ")}. \`patina members\` shows their states.`,
    });
  }
  throw new AppError("bad-request", `${matches.length} members of ${cluster} begin with ${nameOrPrefix}`, {
    hint: "Give more digits of the node's id.",
  });
}

async function members(options: CommonOptions & { region?: string; global?: boolean }): Promise<void> {
  const fleet = await loadFleetForReading(options);
  const documents: MembersDocument[] = [];
  const nameByNode = new Map<string, string>();
  for (const cluster of clustersOf(fleet, options)) {
    try {
      const client = cluster === "global" ? await findRouter(fleet) : await findRegionAgent(fleet, cluster);
      const document = await client.call(API.listMembers);
      documents.push(document);
      // The member list names only routers. Workers' names take another request, and only the table shows them.
      for (const [node, name] of Object.entries(document.names ?? {})) nameByNode.set(node, name);
      if (cluster === "global" || options.output === "json") continue;
      const { workers } = await client.call(API.listWorkers);
      for (const { node, worker } of workers) nameByNode.set(node, worker);
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      note(`missing ${cluster}: ${messageOf(thrown)}`);
      process.exitCode = EXIT.unreachable;
    }
  }
  const rows = documents.flatMap((document) => memberRows(document, nameByNode));
  print(options.output, documents, () => renderTable(["cluster", "node", "state", "gossip", "api", "name"], rows));
  for (const { cluster, self } of documents) {
    const observer = nameByNode.get(self.nodeId) ?? shortId(self.nodeId);
    note(pc.dim(`${cluster.name}: generation ${cluster.generation}, as seen by ${observer}`));
  }
}

function memberRows(document: MembersDocument, nameByNode: ReadonlyMap<string, string>): unknown[][] {
  const { cluster, self, members: others, unheard = [], evicted = [] } = document;
  const byAddress = [self, ...others].toSorted((a, b) => (a.address < b.address ? -1 : 1));
  const rows: unknown[][] = [];
  for (const { nodeId, state, address, meta } of byAddress) {
    const stateCell = evicted.includes(nodeId) ? pc.dim(`${state}, evicted`) : stateText(state);
    rows.push([cluster.name, shortId(nodeId), stateCell, address, meta.api, nameByNode.get(nodeId)]);
  }
  for (const { nodeId } of unheard)
    rows.push([cluster.name, shortId(nodeId), stateText("unheard"), null, null, nameByNode.get(nodeId)]);
  return rows;
}

function shortId(nodeId: string): string {
  return nodeId.slice(0, 8);
}

function clustersOf(fleet: Fleet, { region, global }: { region?: string; global?: boolean }): string[] {
  if (global === true) return ["global"];
  return region === undefined ? Object.keys(fleet.regions) : [region];
}

function stateText(state: string): string {
  if (state === "alive") return pc.green(state);
  return state === "suspect" ? pc.yellow(state) : pc.red(state);
}
