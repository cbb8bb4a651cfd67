/**
 * Computes the lag that this agent reports to a subscriber: the age of the oldest change that has not been sent yet.
 * The lag is the sum of two delays. A change first has to reach this agent's data (the source), and then waits in this
 * agent's send queues.
 *
 * Unusually late apps are listed separately, so that they do not make the other apps look old. If the source lags by
 * 20 ms, the queues by 5 ms, and `shop` has been queued for 900 ms, the report is
 * `{ lag_ms: 25, late: [["shop", 920]] }`.
 */
import type { AgentStatus } from "../wire/messages.js";
import type { Outbox } from "./outbox.js";
import type { Topics } from "./topics.js";

type LagReport = Pick<AgentStatus, "lag_ms" | "late">;

/**
 * Takes the source's lag report, and returns it with the queue delays added. `topics` has the queue that all
 * subscribers share, and `outbox` has this subscriber's own queue. The result lists at most `lateMax` late apps.
 */
export function addQueueLag(
  { lag_ms: sourceMs, late: lateAtSource = [] }: { lag_ms: number; late: LagReport["late"] },
  topics: Topics,
  outbox: Outbox,
  lateMax: number,
  nowMs: number,
): LagReport {
  const usualQueueMs = Math.max(topics.lagMs, outbox.lagMs(nowMs));
  const lateAtSourceByApp = new Map(lateAtSource.filter(([app]) => outbox.wants(app)));
  const lateInQueueByApp = longestWaitByApp(outbox, nowMs);
  const lateApps = new Set([...lateAtSourceByApp.keys(), ...lateInQueueByApp.keys()]);

  const totalLags = [...lateApps].map((app) => {
    // An app that is late only at the source still has the usual queue delay, and vice versa.
    const appSourceMs = Math.max(sourceMs, lateAtSourceByApp.get(app) ?? 0);
    const appQueueMs = Math.max(usualQueueMs, lateInQueueByApp.get(app) ?? usualQueueMs);
    return [app, Math.ceil(appSourceMs + appQueueMs)] as const;
  });
  const slowestFirst = totalLags.sort(([, aMs], [, bMs]) => bMs - aMs);
  const late = slowestFirst.slice(0, lateMax);
  // `lag_ms` applies to every app that is not in `late`. If some late apps did not fit, `lag_ms` must cover them too.
  const slowestUnlistedMs = slowestFirst[late.length]?.[1];
  const lagMs = slowestUnlistedMs ?? Math.ceil(sourceMs + usualQueueMs);
  return late.length > 0 ? { lag_ms: lagMs, late } : { lag_ms: lagMs };
}

/** Returns each late app's longest wait. An app can have changes waiting in several queues. */
function longestWaitByApp(outbox: Outbox, nowMs: number): Map<string, number> {
  const waits = new Map<string, number>();
  for (const [app, sinceMs] of outbox.lateApps()) {
    const waitMs = nowMs - sinceMs;
    waits.set(app, Math.max(waitMs, waits.get(app) ?? waitMs));
  }
  return waits;
}
