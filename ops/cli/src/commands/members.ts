/**
 * Implements `patina members`, which lists each cluster's members and their gossip states, as one of its agents sees
 * them. An `unheard` member is known from the database, but has had no contact with that agent since the agent started.
 */
import { messageOf, EXIT } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { findRegionAgent, findRouter, type Fleet, isUnreachable } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { type CommonOptions, loadFleetForReading, withCommon } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";

type MembersDocument = Answer<typeof API.listMembers>;

export function addMembers(program: Command): void {
  withCommon(program.command("members"))
    .option("--region <region>", "list only this region's members (default: all regions)")
    .option("--global", "list the routers of the global tier")
    .action(members);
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
