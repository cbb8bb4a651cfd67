/**
 * Makes a router's connection (link) to one region react to that region's heartbeats. It detects a change by comparing
 * a string of the relevant values (a fingerprint) with the previous one.
 */
import { type gradeOf, type RouterView, rttRank } from "@patina/placement";
import type { RegionLink } from "../sources/region-answers.js";

type LastHeartbeat = ReturnType<RouterView["regions"]["get"]>;
type HeartbeatGrade = ReturnType<typeof gradeOf>["grade"];

export class HeartbeatWatch {
  readonly #link: RegionLink;
  readonly #rebuildApps: () => void;
  #agentsFingerprint = "";
  #rankFingerprint = "";

  constructor(link: RegionLink, rebuildApps: () => void) {
    this.#link = link;
    this.#rebuildApps = rebuildApps;
  }

  /** Reacts to a region's last heartbeat. `grade` says how recent that heartbeat is. */
  check(heartbeat: LastHeartbeat, grade: HeartbeatGrade): void {
    const link = this.#link;
    startGracePeriodIfRestored(link, heartbeat);

    // Test the link at once if the region was restored, has other agents, or its heartbeats have stopped or resumed.
    const agentsFingerprint = JSON.stringify([heartbeat?.generation, heartbeat?.apis, grade === "fresh"]);
    if (agentsFingerprint !== this.#agentsFingerprint && heartbeat !== undefined) ping(link);

    // Rebuild the region's apps if it may now rank differently among the regions.
    const rankFingerprint = JSON.stringify([heartbeat?.generation, grade, rttRank(link.rttMs)]);
    if (rankFingerprint !== this.#rankFingerprint) this.#rebuildApps();
    this.#agentsFingerprint = agentsFingerprint;
    this.#rankFingerprint = rankFingerprint;
  }
}

/**
 * A restore raises a region's generation, and its old machines stay listed for a grace period. The link starts that
 * period when it is first asked for its end, which would otherwise wait for a lookup.
 */
function startGracePeriodIfRestored(link: RegionLink, heartbeat: LastHeartbeat): void {
  link.handoverEndMs(heartbeat?.generation ?? 0);
}

/** Tests the link with a request that names no app. */
function ping(link: RegionLink): void {
  link.ask(undefined, () => undefined);
}
