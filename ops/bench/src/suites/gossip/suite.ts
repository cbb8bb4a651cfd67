/** All measurements of gossip. */
import type { Figure } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { corrosionFigures } from "./beside-corrosion.ts";
import { detectionFigures } from "./detection.ts";
import { latencyFigures } from "./latency.ts";

export async function gossipSuite(options: SuiteOptions): Promise<Figure[]> {
  const figures: Figure[] = [];
  for (const part of [latencyFigures, detectionFigures, corrosionFigures]) {
    figures.push(...(await part(options)));
  }
  return figures;
}
