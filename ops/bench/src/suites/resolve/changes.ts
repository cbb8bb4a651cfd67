/** How long a change takes to reach a watch: from a far region, and past a frozen agent. Each time begins before the write is sent. */
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import type { Fleet, Host } from "@patina/testkit";
import { within } from "../../pacing.ts";
import { type Figure, figureAlone } from "../../report.ts";
import { FAR, NEAR } from "./apps.ts";
import type { Stage } from "./contenders.ts";
import { ROUND_TRIP_MS } from "./far-app.ts";

/** What a change may take beyond its way. */
const CHANGE_EXTRA_MS = 20;
const PAST_FROZEN_MS = 2000;
const ARRIVES_WITHIN_MS = 20_000;

/** Starts a machine on this worker, and returns the milliseconds until the watch has it. */
type TimeChange = (id: string, worker: Host) => Promise<number>;

/** The far workers write in turn, since only one of them feeds the router. */
export async function farChangeFigure(fleet: Fleet, { worker, apps }: Stage, changes: number): Promise<Figure> {
  const writers = fleet.hosts(FAR);
  const values: number[] = [];
  await watching(fleet, worker, must(apps.far[0], "a far app"), async (time) => {
    for (let n = 0; n < changes; n++)
      values.push(await time(`change-${n}`, must(writers[n % writers.length], "a far worker")));
  });
  const name = `a write ${ROUND_TRIP_MS / 2} ms away → a watch at a worker`;
  return figureAlone({ name, unit: "ms", values }, { of: "value", atMost: ROUND_TRIP_MS / 2 + CHANGE_EXTRA_MS });
}

/** The slowest case counts, since the router follows only one of the agents that freeze in turn. */
export async function frozenFigure(fleet: Fleet, { router, apps }: Stage): Promise<Figure> {
  const agents = fleet.hosts(NEAR);
  const values: number[] = [];
  await watching(fleet, router, must(apps.small[0], "an app"), async (time) => {
    for (const [n, frozen] of agents.entries()) {
      const writer = must(agents[(n + 1) % agents.length], "another agent");
      frozen.freeze();
      values.push(await time(`past-${frozen.name}`, writer).finally(() => frozen.thaw()));
    }
  });
  const name = "an agent freezes, and another one writes → a watch at a router, at most";
  return figureAlone({ name, unit: "ms", values: [Math.max(...values)] }, { of: "value", atMost: PAST_FROZEN_MS });
}

async function watching(
  fleet: Fleet,
  { host, token }: Stage["router"],
  app: string,
  work: (time: TimeChange) => Promise<void>,
): Promise<void> {
  const over = new AbortController();
  const client = new PatinaClient(host.api, { sign: async () => `Bearer ${token}` });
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
  try {
    await within(ARRIVES_WITHIN_MS, arrivalOf(must(fleet.machines.running(app)[0], "a machine").id), "a snapshot");
    await work(async (id, worker) => {
      const startMs = performance.now();
      const arriving = within(ARRIVES_WITHIN_MS, arrivalOf(id), "a change");
      const [arrivedMs] = await Promise.all([arriving, fleet.machines.start([{ id, app, worker }])]);
      return arrivedMs - startMs;
    });
  } finally {
    over.abort();
  }
}
