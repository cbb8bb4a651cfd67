/** What a worker pays for Patina, beside a fixed baseline release. The parts can also be run alone. */
import type { Suite } from "../suite.ts";
import { crowdFigures } from "./crowded-agent.ts";
import { manyAgentsFigures, threeAgentsFigures } from "./real-region.ts";

export const scaleParts: ReadonlyMap<string, Suite> = new Map([
  ["scale-three", threeAgentsFigures],
  ["scale-many", manyAgentsFigures],
  ["scale-crowd", crowdFigures],
]);

export const scaleSuite: Suite = async (options) => {
  const figures = [];
  for (const part of scaleParts.values()) figures.push(...(await part(options)));
  return figures;
};
