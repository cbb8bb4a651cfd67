/**
 * Replays a recorded workload for `patina dev --trace`, and then checks the fleet. All replicas must agree, and every
 * app must resolve to exactly the regions that have it. The global index must also have been written only when
 * necessary: when an app entered or left a region or changed its class there (serving or standby), and not for every
 * machine change. Each repaired row and each repeated request may account for one more write.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { findRegionAgent, findRouter, type Fleet, waitUntilConsistent } from "@patina/operator";
import { systemNow } from "@patina/system";
import { pc } from "../colours.js";
import { note } from "../output.js";
import { replay } from "../workload/replay.js";
import type { TraceEvent } from "../workload/trace.js";

const SETTLE_WITHIN_MS = 120_000;

/** Returns the first problem found at the end, if any. */
export async function replayTrace(
  fleet: Fleet,
  events: readonly TraceEvent[],
  speed: number,
): Promise<string | undefined> {
  let reported = 0;
  const result = await replay(
    fleet,
    events,
    speed,
    () => systemNow().monotonicMs,
    ({ events: done, of: total, traceSeconds }) => {
      // Report progress after every twentieth of the events, and at the end.
      if (done < reported + total / 20 && done < total) return;
      reported = done;
      note(pc.dim(`  ${done} of ${total} events, day ${(traceSeconds / 86_400).toFixed(1)}`));
    },
  );
  note(
    `replayed ${result.events} events of ${(result.traceSeconds / 86_400).toFixed(1)} days at ${Math.round(result.speed)}× in ${result.realSeconds.toFixed(1)} s`,
  );
  const unsettled = await waitUntilConsistent(fleet, await findRouter(fleet), SETTLE_WITHIN_MS);
  if (unsettled !== undefined) return unsettled;
  const misplaced = await misresolved(fleet, new Set(events.map(({ instance }) => instance.app)));
  if (misplaced.length > 0) return `${misplaced.length} apps resolve wrongly, e.g. ${misplaced[0]}`;
  note("every app resolves to exactly the regions that have it");
  const { transitions, repaired, unanswered, rowsWritten } = await countRows(fleet);
  const account = `${transitions} class transitions, ${repaired} rows that an audit repaired and ${unanswered} requests without an answer`;
  note(`reported by the regions: ${account}; rows written to the global index: ${rowsWritten}`);
  return rowsWritten <= transitions + repaired + unanswered
    ? undefined
    : `${rowsWritten} global rows were written for ${account}`;
}

/** Describes each app that the router does not resolve to exactly the regions that have it. */
async function misresolved(fleet: Fleet, apps: ReadonlySet<string>): Promise<string[]> {
  const router = await findRouter(fleet);
  const regionsByApp = new Map<string, string[]>();
  for (const region of Object.keys(fleet.regions)) {
    const { apps: list } = await (await findRegionAgent(fleet, region)).call(API.listRegionApps);
    for (const { app } of list) regionsByApp.set(app, [...(regionsByApp.get(app) ?? []), region]);
  }
  const wrong: string[] = [];
  for (const app of apps) {
    const { regions } = await router.call(API.getPlacement, { path: { app } });
    const actual = regions.map(({ region }) => region).sort();
    const shouldBe = (regionsByApp.get(app) ?? []).toSorted();
    if (actual.join() !== shouldBe.join())
      wrong.push(`${app} in ${actual.join(" ") || "none"}, not ${shouldBe.join(" ") || "none"}`);
  }
  return wrong;
}

interface RowCounts {
  /** The changes of class that the regions published. */
  readonly transitions: number;
  /** The rows that a region found missing from the index and added, for example after its publishing agent changed. */
  readonly repaired: number;
  /** Requests that were sent again, possibly to another router, which may write the same row a second time. */
  readonly unanswered: number;
  /** Index rows that really changed, summed over all routers. */
  readonly rowsWritten: number;
}

/** One agent at a time publishes a region's apps. That role can move, so the counters of all agents are summed. */
async function countRows(fleet: Fleet): Promise<RowCounts> {
  const reported = { transitions: 0, repaired: 0, unanswered: 0 };
  for (const { api } of Object.values(fleet.regions).flat()) {
    const publisher = await new PatinaClient(api).call(API.getBorder);
    reported.transitions += publisher.transitions;
    reported.repaired += publisher.repaired;
    reported.unanswered += publisher.unanswered;
  }
  let rowsWritten = 0;
  for (const { api } of fleet.global) {
    rowsWritten += (await new PatinaClient(api).call(API.getIndex)).rows_written;
  }
  return { ...reported, rowsWritten };
}
