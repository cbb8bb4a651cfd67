/** What a link needs of its owner: a router for its links to regions, and a worker for those to the routers. */
import type { Clock } from "../clock.js";
import type { LinkConfig } from "../config.js";
import type { Connect, KnownPlace } from "../wire/messages.js";
import type { Columns } from "../wire/parts.js";
import type { MirrorOptions } from "./mirror.js";

export interface LinkOptions<Part> extends Omit<MirrorOptions<Part>, "resumingMax" | "tellAll"> {
  readonly clock: Clock;
  readonly config: LinkConfig;
  readonly connect: Connect<Part>;
  /** Of short records. */
  readonly columns: Columns;
  /** The cluster's agents, the preferred one first. */
  readonly agents: () => readonly string[];
  /** An agent of an earlier generation has been replaced, and is not believed. */
  readonly generation?: () => number;
  /** False if a late agent is waited for. */
  readonly mayHedge?: () => boolean;
  /**
   * Only for a router's link to a region, which then decides whether that region is lost. Returns whether a silence is known to be the
   * region's, and not this router's own.
   */
  readonly isRegionSilent?: () => boolean;
  /** An app's state has arrived. */
  readonly onUpdate?: (() => void) | undefined;
  readonly onRegions?: (regions: readonly KnownPlace[]) => void;
}
