/** All measurements of gossip. */
import type { Figure } from "../../report.js";
import type { SuiteOptions } from "../suite.js";
import { corrosionFigures } from "./beside-corrosion.js";
import { detectionFigures } from "./detection.js";
import { latencyFigures } from "./latency.js";

export async function gossipSuite(options: SuiteOptions): Promise<Figure[]> {
  const figures: Figure[] = [];
  for (const part of [latencyFigures, detectionFigures, corrosionFigures]) {
    figures.push(...(await part(options)));
  }
  return figures;
}
