/** What a worker's clients notice of the distance to an app's region. */
import { isInstalled } from "@patina/base/testing";
import { type Load, loadHttp, WRK } from "../../load/generators.ts";
import { type Figure, figureAlone } from "../../report.ts";
import { endpointsPath } from "./apps.ts";
import type { Stage } from "./contenders.ts";

export const ROUND_TRIP_MS = 150;

export async function latencyFigures({ worker, apps }: Stage, load: Load): Promise<Figure[]> {
  if (!isInstalled(WRK)) return [];
  const target = { url: worker.url, token: worker.token, paths: apps.far.map(endpointsPath) };
  const { medianMs } = await loadHttp(target, { ...load, inFlight: 1 });
  const name = "worker, /endpoints of a followed far app, one at a time";
  return [figureAlone({ name, unit: "ms", values: [medianMs] }, { of: "value", atMost: 1 })];
}
