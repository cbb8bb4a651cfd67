/**
 * The interface through which the publisher (`Border`) reads its region's members and apps, in order to publish the
 * apps to the global index. The regional agent implements it, so that this package does not depend on the database.
 */
import { type Hlc, type MemberState } from "@patina/base";
import type { PlacementClass } from "../rows.js";

export interface RegionMember {
  readonly nodeId: string;
  readonly state: MemberState;
  /** The URL of its HTTP API. */
  readonly api: string;
}

/** All values are current and consistent with each other. */
export interface RegionView {
  readonly nodeId: string;
  readonly api: string;
  /** True once this agent has caught up with its peers. */
  readonly hasSynced: boolean;
  /** The version of the schema's definition of an app; undefined if there is none. */
  readonly definition: number | undefined;
  /** The members on the roster that have no recorded departure, whether or not they are running. */
  voters(): readonly string[];
  /** All known members except this agent. */
  members(): readonly RegionMember[];
  /** All app names that occur in rows. */
  apps(): readonly string[];
  /**
   * The app's class, or undefined if the region lacks the app. `unreadable` means that the schema's definition fails on
   * its rows.
   */
  classOf(app: string): PlacementClass | "unreadable" | undefined;
  /**
   * The latest timestamp of the app's rows, including deleted ones. Equal data gives the same result on every agent.
   */
  highWater(app: string): Hlc;
  /** The latest timestamp of all rows. */
  regionHighWater(): Hlc;
  /** Whether this replica lacks transactions that are known to exist, or on which its rows depend. */
  hasGaps(): boolean;
}
