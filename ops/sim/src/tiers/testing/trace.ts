/**
 * Turns the generated trace into machines of regions. The trace has no regions, so larger apps get more of them, and a hash of
 * its name places each instance in one of these.
 */
import { hash32 } from "@patina/base";
import { generateTrace } from "@patina/base/testing";

export interface TraceEvent {
  /** Seconds since the start of the trace. */
  readonly atSeconds: number;
  readonly region: number;
  readonly machine: string;
  readonly app: string;
  readonly isUp: boolean;
}

/** An app gets one more region for this many instances. */
const INSTANCES_PER_REGION = 20;

/** The start of every instance, and its end if it has one, in the order of time. */
export function traceEvents(regions: number): TraceEvent[] {
  const events = generateTrace().flatMap(({ id: machine, app, appSize, createdSeconds = 0, endedSeconds }) => {
    const spread = Math.min(regions, 1 + Math.floor(appSize / INSTANCES_PER_REGION));
    const region = (hash32(app) + (hash32(`${app}/${machine}`) % spread)) % regions;
    const up: TraceEvent = { atSeconds: createdSeconds, region, machine, app, isUp: true };
    return endedSeconds === undefined ? [up] : [up, { ...up, atSeconds: endedSeconds, isUp: false }];
  });
  return events.sort((a, b) => a.atSeconds - b.atSeconds);
}
