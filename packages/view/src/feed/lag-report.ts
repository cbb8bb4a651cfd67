/**
 * Computes the lag that a feed reports to one subscriber, which is the age of the oldest change that has not been sent.
 * A change waits twice: until it reaches the feed's source, and then in the feed's queues. The two delays are added.
 *
 * Slow apps are reported separately, so that they do not increase the age of the others. If the source lags by 20 ms,
 * the queues by 5 ms, and `shop` has been queued for 900 ms, the report is `{ lag_ms: 25, late: [["shop", 920]] }`.
 */
import type { AgentStatus } from "../wire/messages.js";
import type { Outbox } from "./outbox.js";
import type { Topics } from "./topics.js";

type LagReport = Pick<AgentStatus, "lag_ms" | "late">;

/** `topics` has the queue that all subscribers share. At most `lateMax` apps are reported separately. */
export function addQueueLag(
  { lag_ms: sourceMs, late: lateAtSource = [] }: { lag_ms: number; late: LagReport["late"] },
  topics: Topics,
  outbox: Outbox,
  lateMax: number,
  nowMs: number,
): LagReport {
  const usualQueueMs = Math.max(topics.lagMs, outbox.lagMs(nowMs));
  const slowAtSource = new Map(lateAtSource.filter(([app]) => outbox.wants(app)));
  const slowInQueue = longestWaitByApp(outbox, nowMs);
  const slowApps = new Set([...slowAtSource.keys(), ...slowInQueue.keys()]);

  const totalLags = [...slowApps].map((app) => {
    // An app that is slow in only one of the two places still has the usual delay in the other.
    const appSourceMs = Math.max(sourceMs, slowAtSource.get(app) ?? 0);
    const appQueueMs = Math.max(usualQueueMs, slowInQueue.get(app) ?? usualQueueMs);
    return [app, Math.ceil(appSourceMs + appQueueMs)] as const;
  });
  const slowestFirst = totalLags.sort(([, aMs], [, bMs]) => bMs - aMs);
  const late = slowestFirst.slice(0, lateMax);
  // `lag_ms` applies to every app that `late` does not list, so it must cover the slowest of those.
  const slowestUnlistedMs = slowestFirst[late.length]?.[1];
  const lagMs = slowestUnlistedMs ?? Math.ceil(sourceMs + usualQueueMs);
  return late.length > 0 ? { lag_ms: lagMs, late } : { lag_ms: lagMs };
}

/** How long each slow app has been waiting in the subscriber's own queues. */
function longestWaitByApp(outbox: Outbox, nowMs: number): Map<string, number> {
  const waits = new Map<string, number>();
  for (const [app, sinceMs] of outbox.lateApps()) {
    const waitMs = nowMs - sinceMs;
    waits.set(app, Math.max(waitMs, waits.get(app) ?? waitMs));
  }
  return waits;
}
