/**
 * The interface through which the publisher reads its region's members and apps, in order to publish the
 * apps to the global index. The regional agent implements it, so that this package does not depend on the database.
 */
import { type Hlc, type MemberState } from "@patina/base";
import type { PlacementClass } from "../rows.ts";

export interface RegionMember {
  readonly nodeId: string;
  readonly state: MemberState;
  /** The URL of its HTTP API. */
  readonly api: string;
  /** The member reports that `isFitToPublish` is false for it. */
  readonly isUnfit?: boolean;
}

/** All values are current and consistent with each other. */
export interface RegionView {
  readonly nodeId: string;
  readonly api: string;
  /** Whether this agent's replica has the region's data, without which the agent never publishes. */
  readonly mayPublish: boolean;
  /** Whether the replica may lack running apps for a few seconds, as after a restore. No app is withdrawn meanwhile. */
  readonly mayLackApps?: boolean;
  /** Whether the replica cannot keep up with its region, so that this agent should publish only as a last resort. */
  readonly isImpaired?: boolean;
  /** Whether the members accept a later process with this node's id instead, such as a clone of its host. */
  readonly isContested?: boolean;
  /** Users define in SQL which rows make up an app. This is that definition's version, or undefined without one. */
  readonly definition: number | undefined;
  /** The node ids that count towards a majority: all members, running or not, that have no recorded departure. */
  voters(): readonly string[];
  /** All known members except this agent. */
  members(): readonly RegionMember[];
  /** All app names that occur in rows. */
  apps(): readonly string[];
  /**
   * Whether the app is `serving` or on `standby`, or undefined if the region lacks the app. `unreadable` means that the
   * SQL definition fails on the app's rows.
   */
  classOf(app: string): PlacementClass | "unreadable" | undefined;
  /**
   * The latest timestamp of the app's rows, including deleted ones. Equal data gives the same result on every agent.
   */
  latestTimestampOf(app: string): Hlc;
  /** The latest timestamp of all rows. */
  latestRegionTimestamp(): Hlc;
  /** Whether this replica lacks transactions that are known to exist, or on which its rows depend. */
  hasGaps(): boolean;
}
