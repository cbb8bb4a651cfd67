/** Reads from the agents' logs which workers they have demoted on suspicion. */
import type { Host } from "@patina/testkit";

/** Returns one entry for each time that an agent began to avoid a suspected worker: the name of that worker. */
export function suspectedDemotions(agents: readonly Host[]): string[] {
  return agents.flatMap((agent) => {
    const suspectedOverTime = agent.logged().flatMap((line) => {
      const causes = line["unconfirmed"] as Record<string, string> | undefined;
      return causes === undefined ? [] : [Object.keys(causes).filter((worker) => causes[worker] === "suspected")];
    });
    return suspectedOverTime.flatMap((now, at) => now.filter((it) => suspectedOverTime[at - 1]?.includes(it) !== true));
  });
}
