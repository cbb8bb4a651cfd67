/**
 * Finds the registrars that may be the reason why `patina apps explain` knows nothing about an app. A registrar that is
 * down, or cannot read its source or a service file, never gets to register the app.
 */
import { printable } from "@patina/base";
import { type FindingName, findingsOfCluster } from "@patina/health";
import { entryAgentsOf, type Fleet, findAgent, GLOBAL_CLUSTER } from "@patina/operator";
import { fetchIndirectReports } from "../status/indirect.ts";
import type { NextStep } from "./explain-undo.ts";

const OF_REGISTRARS: readonly string[] = ["silent-registrar", "registrar-problems"] satisfies FindingName[];
const NAMED_MAX = 3;

/** Returns no step if all registrars work, or if this user may not read the agents' findings. */
export async function registrarSteps(fleet: Fleet): Promise<NextStep[]> {
  const reports = await fetchIndirectReports(await reportingAgents(fleet));
  const texts = [...reports.values()]
    .flatMap(({ facts }) => findingsOfCluster(facts))
    .flatMap(({ name, text }) => (OF_REGISTRARS.includes(name) ? `- ${printable(text)}` : []));
  if (texts.length === 0) return [];
  const lines = ["The app may be missing because a registrar has a fault:", ...texts.slice(0, NAMED_MAX)];
  return [{ advice: lines.join("\n"), command: "patina status" }];
}

/** A router reports on every region, so one is enough. */
async function reportingAgents(fleet: Fleet): Promise<ReturnType<typeof entryAgentsOf>> {
  const entryAgents = entryAgentsOf(fleet);
  if (entryAgents.length > 0) return entryAgents;
  const clusters = fleet.global.length > 0 ? { [GLOBAL_CLUSTER]: fleet.global } : fleet.regions;
  const found = await Promise.all(
    Object.entries(clusters).map(async ([cluster, agents]) => {
      const client = await findAgent(agents, cluster).catch(() => undefined);
      return agents.filter(({ api }) => api === client?.url).map((agent) => ({ ...agent, cluster }));
    }),
  );
  return found.flat();
}
