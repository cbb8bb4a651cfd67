/** What a worker's clients notice of the distance to an app's region. */
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import type { Fleet } from "@patina/testkit";
import { type Load, loadHttp, WRK } from "../../load/generators.js";
import { within } from "../../pacing.js";
import { type Figure, figureAlone } from "../../report.js";
import { endpointsPath, FAR } from "./apps.js";
import type { Stage } from "./contenders.js";

export const ROUND_TRIP_MS = 150;
/** What a change may take beyond its way. */
const CHANGE_EXTRA_MS = 20;
const ARRIVES_WITHIN_MS = 20_000;

export async function latencyFigures({ worker, apps }: Stage, load: Load): Promise<Figure[]> {
  if (!isInstalled(WRK)) return [];
  const target = { url: worker.url, token: worker.token, paths: apps.far.map(endpointsPath) };
  const { medianMs } = await loadHttp(target, { ...load, inFlight: 1 });
  const name = "worker, /endpoints of a followed far app, one at a time";
  return [figureAlone({ name, unit: "ms", values: [medianMs] }, { of: "value", atMost: 1 })];
}

/** Each time begins before the write is sent. The far workers write in turn, since only one of them feeds the router. */
export async function changeFigure(fleet: Fleet, { worker, apps }: Stage, changes: number): Promise<Figure> {
  const app = must(apps.far[0], "a far app");
  const over = new AbortController();
  const client = new PatinaClient(worker.host.api, { sign: async () => `Bearer ${worker.token}` });
  const path = `/v1/apps/${app}/watch?everywhere=true`;
  const stream: AsyncIterable<unknown> = client.events(path, { timeoutMs: 0, signal: over.signal });
  const events = stream[Symbol.asyncIterator]();
  const arrivalOf = async (id: string): Promise<number> => {
    for (;;) {
      const event = await events.next();
      if (event.done === true) throw new Error("the watch has ended");
      if (JSON.stringify(event.value).includes(`"${id}"`)) return performance.now();
    }
  };
  const writers = fleet.hosts(FAR);
  const values: number[] = [];
  try {
    await within(ARRIVES_WITHIN_MS, arrivalOf(must(fleet.machines.running(app)[0], "a machine").id), "a snapshot");
    for (let n = 0; n < changes; n++) {
      const machine = { id: `change-${n}`, app, worker: must(writers[n % writers.length], "a far worker") };
      const startMs = performance.now();
      const arriving = within(ARRIVES_WITHIN_MS, arrivalOf(machine.id), "a change");
      const [arrivedMs] = await Promise.all([arriving, fleet.machines.start([machine])]);
      values.push(arrivedMs - startMs);
    }
  } finally {
    over.abort();
  }
  const name = `a write ${ROUND_TRIP_MS / 2} ms away → a watch at a worker`;
  return figureAlone({ name, unit: "ms", values }, { of: "value", atMost: ROUND_TRIP_MS / 2 + CHANGE_EXTRA_MS });
}
