/**
 * Replays a trace into a fleet, for `patina dev --trace`. It is replayed faster than it was recorded, and the events
 * that become due within one tick of real time are written together.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Fleet } from "@patina/operator";
import { insertStatement } from "./instance.ts";
import { type Job, Loader } from "./loader.ts";
import type { TraceEvent } from "./trace.ts";

const TICK_MS = 50;

export interface ReplayProgress {
  /** The number of events written so far. */
  readonly events: number;
  /** The total number of events in the trace. */
  readonly of: number;
  readonly traceSeconds: number;
}

export interface ReplayResult {
  readonly events: number;
  readonly traceSeconds: number;
  readonly realSeconds: number;
  /** The speed reached, in trace seconds per real second. */
  readonly speed: number;
}

/** `speed` is in trace seconds per real second. A replay that cannot keep up falls behind, but skips nothing. */
export async function replay(
  fleet: Fleet,
  events: readonly TraceEvent[],
  speed: number,
  monotonicMs: () => number,
  onProgress: (progress: ReplayProgress) => void = () => undefined,
): Promise<ReplayResult> {
  const loader = new Loader(fleet);
  const startMs = monotonicMs();
  let next = 0;
  while (next < events.length) {
    const traceNow = ((monotonicMs() - startMs) / 1000) * speed;
    const batch: Job[] = [];
    for (let event = events[next]; event !== undefined && event.atSeconds <= traceNow; event = events[++next]) {
      batch.push(jobOf(event));
    }
    if (batch.length > 0) await loader.write(batch);
    onProgress({ events: next, of: events.length, traceSeconds: traceNow });
    const intoTickMs = (monotonicMs() - startMs) % TICK_MS;
    // The timer is unreferenced, so that the replay does not keep the process alive after the fleet has stopped.
    if (next < events.length) await delay(TICK_MS - intoTickMs, undefined, { ref: false });
  }
  const realSeconds = (monotonicMs() - startMs) / 1000;
  const traceSeconds = events.at(-1)?.atSeconds ?? 0;
  return { events: events.length, traceSeconds, realSeconds, speed: traceSeconds / realSeconds };
}

function jobOf({ region, instance, state }: TraceEvent): Job {
  const key = instance.id;
  if (state === "gone") return { region, key, statement: () => ["DELETE FROM machines WHERE id = ?", [instance.id]] };
  return { region, key, statement: (worker) => insertStatement(instance, worker, state) };
}
