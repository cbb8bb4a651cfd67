/** The options of a `Link`, which its components share. */
import type { Clock } from "../clock.ts";
import type { LinkConfig } from "../config.ts";
import type { Connect, KnownPlace } from "../wire/messages.ts";
import type { Columns } from "../wire/parts.ts";
import type { MirrorOptions } from "./mirror.ts";
import type { HighWaterMark } from "./standing.ts";

export interface LinkOptions<Part> extends Omit<MirrorOptions<Part>, "resumingMax" | "sendToBothPrimaries"> {
  readonly clock: Clock;
  readonly config: LinkConfig;
  readonly connect: Connect<Part>;
  /** The columns to request for apps whose whole rows are not needed. */
  readonly columns: Columns;
  /** The cluster's agents, the preferred one first. */
  readonly agents: () => readonly string[];
  /**
   * The cluster's current generation. Responses from an earlier one are rejected, because a restore has replaced that
   * data.
   */
  readonly generation?: () => number;
  /** A flawed primary is normally compared with one agent at a time. These agents are also tried every time. */
  readonly preferred?: () => readonly string[];
  /** An agent below this mark supplies only uncached apps. By default, the link has its own mark. */
  readonly mark?: HighWaterMark;
  /** Whether a slow request may also be sent to a second agent. */
  readonly mayHedge?: () => boolean;
  /** Called before each new connection. If it returns false, the request goes to the next agent instead. */
  readonly takeDial?: (api: string) => boolean;
  /**
   * Set only for a router's link to a region, which then decides whether that region is lost. Returns whether an outage
   * is known to be the region's fault, rather than this router's.
   */
  readonly isRegionSilent?: () => boolean;
  /** Called whenever an app's state arrives. */
  readonly onUpdate?: (() => void) | undefined;
  readonly onRegions?: (regions: readonly KnownPlace[]) => void;
}
