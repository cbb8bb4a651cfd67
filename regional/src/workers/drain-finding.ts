/**
 * Reports the finding `drained` while this worker or its region is drained, and so gets no traffic. The text says who
 * ordered the drain, when and why, because the operator who finds a forgotten drain is often not the one who started
 * it. These details come from the event log.
 */
import { WHOLE_REGION } from "@patina/endpoints";
import { shellWord, whoText } from "@patina/health";
import { EVENTS_MAX, readEvents } from "@patina/database";
import type { HostAgent } from "../machines/host-agent.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { LifeCycle } from "./life-cycle.js";

/**
 * How far before the drain to search for its event. The event is written just before the drain, so an older event
 * belongs to an earlier drain.
 */
const EVENT_BEFORE_MS = 60_000;
/**
 * How long a search result is cached. The event may arrive after the drain, or may already have been dropped from the
 * log.
 */
const SEARCH_EVERY_MS = 30_000;

export function watchDrainFinding(daemon: HostAgent, availability: MachineAvailability, lifeCycle: LifeCycle): void {
  const { worker } = daemon.database.owners.self;
  const region = daemon.database.cluster.name;
  const describeWorkerDrain = drainDescriber(daemon, worker, worker);
  const describeRegionDrain = drainDescriber(daemon, WHOLE_REGION, `region ${region}`);
  daemon.watchFinding("drained", () => {
    const texts: string[] = [];
    // Only one agent, the region's coordinator, reports a drain of the whole region.
    if (availability.isRegionDrained && lifeCycle.isCoordinator)
      texts.push(
        `this region is drained${describeRegionDrain()}. To end the drain, run \`patina region resume --region ${region}\``,
      );
    if (availability.requestedExclusionOf(worker) === "drained")
      texts.push(
        `this worker is drained${describeWorkerDrain()}. To end the drain, run \`patina workers resume ${shellWord(worker)} --region ${region}\``,
      );
    return texts.length === 0 ? undefined : texts.join("; ");
  });
}

/**
 * Returns a function that describes who ordered the drain, when and why. The drain itself is stored under `worker`,
 * which may be `WHOLE_REGION`, and its event is logged under `subject`.
 */
function drainDescriber(daemon: HostAgent, worker: string, subject: string): () => string {
  const { database } = daemon;
  // `atMs` identifies the drain that the text describes, and `untilMs` is when the text expires.
  let cached: { readonly atMs: number; readonly text: string; readonly untilMs: number } | undefined;
  return () => {
    const atMs = database.orders.of(worker).drain?.atMs;
    const nowMs = daemon.now().monotonicMs;
    if (atMs === undefined) return "";
    if (cached?.atMs === atMs && nowMs < cached.untilMs) return cached.text;
    const filter = { sinceMs: atMs - EVENT_BEFORE_MS, action: "drain", limit: EVENTS_MAX };
    const event = readEvents((sql, params) => database.read(sql, params), filter).find((it) => it.subject === subject);
    const time = new Date(atMs).toISOString().replace(/\.\d+Z$/, "Z");
    const why = event?.reason === undefined ? "gave no reason" : `gave the reason ${JSON.stringify(event.reason)}`;
    const text =
      event === undefined
        ? `. The drain was ordered at ${time}`
        : `. The drain was ordered at ${time} by ${whoText(event.by, event.user)}, who ${why}`;
    cached = { atMs, text, untilMs: nowMs + SEARCH_EVERY_MS };
    return text;
  };
}
