/** Measures the router's map: how soon it is loaded, and how soon it knows a change. */
import type { Figure } from "../report.js";
import { acrossTiers } from "./across-tiers.js";
import { routerBoot } from "./router-boot.js";
import type { SuiteOptions } from "./suite.js";

export async function routerSuite(options: SuiteOptions): Promise<Figure[]> {
  return [...(await routerBoot(options)), ...(await acrossTiers(options))];
}
