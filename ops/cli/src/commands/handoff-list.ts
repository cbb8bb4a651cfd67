/**
 * Implements `patina handoff --list`, which shows conflicts over the ownership of rows. Only a row's owner may write
 * it, and the row's epoch rises with each change of owner. Every agent is asked for the two kinds of conflict:
 *
 * - `doubtful` rows have been claimed by two workers.
 * - `fenced` writes were rejected, because the row had already changed owner.
 */
import { API } from "@patina/contract";
import { agentsOf } from "@patina/operator";
import { print, renderTable } from "../output.js";
import { askEach } from "./ask-each.js";
import { type CommonOptions, loadFleet } from "./options.js";

interface Contested {
  readonly table: string;
  readonly key: readonly unknown[];
  readonly epoch: number;
  readonly owner: string | null;
  readonly other?: string | null;
}

export async function listConflicts(options: CommonOptions & { region?: string }): Promise<void> {
  const fleet = await loadFleet(options);
  const regions = options.region === undefined ? Object.keys(fleet.regions) : [options.region];
  const requests = regions.map(async (region) => {
    const reports = await askEach(agentsOf(fleet, region), (client) => client.call(API.listHandoffs));
    return reports.map((report) => ({ region, ...report }));
  });
  const reports = (await Promise.all(requests)).flat();
  print(options.output, { agents: reports }, () => {
    const rows = reports.flatMap(({ region, agent, doubtful, fenced }) => [
      ...doubtful.map((row) => [
        region,
        agent,
        "doubtful",
        ...cellsOf(row),
        `also claimed by ${row.other ?? "no worker"}`,
      ]),
      ...fenced.map((row) => [region, agent, "fenced", ...cellsOf(row), `version ${row.version} came too late`]),
    ]);
    return renderTable(["region", "agent", "found", "table", "key", "owner", "epoch", "what"], rows);
  });
}

function cellsOf({ table, key, owner, epoch }: Contested): unknown[] {
  return [table, key.join(","), owner, epoch];
}
