/**
 * Each region regularly sends the routers a heartbeat with its agents' addresses (`apis`) and its `generation`, which
 * increases when the region is restored from a backup. When one region's heartbeats change or stop, this class retests
 * the router's connection (link) to that region, and has the region's cached apps rebuilt.
 */
import { type gradeOf, type RouterView, rttRank } from "@patina/placement";
import type { RegionLink } from "@patina/view";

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

    // Each cached app lists its regions in order of preference. Rebuild this region's apps if the region was restored,
    // or if its place in that order may have changed with its grade or its round-trip time.
    const rankFingerprint = JSON.stringify([heartbeat?.generation, grade, rttRank(link.rttMs)]);
    if (rankFingerprint !== this.#rankFingerprint) this.#rebuildApps();
    this.#agentsFingerprint = agentsFingerprint;
    this.#rankFingerprint = rankFingerprint;
  }
}

/**
 * After a restore, a region's old machines stay listed for a grace period. The first call of `handoverEndMs` with the
 * new generation starts that period. Without this call, the period would not start until a client's lookup.
 */
function startGracePeriodIfRestored(link: RegionLink, heartbeat: LastHeartbeat): void {
  link.handoverEndMs(heartbeat?.generation ?? 0);
}

/** Tests the link with a request that names no app. */
function ping(link: RegionLink): void {
  link.fetchOrPing(undefined, () => undefined);
}
