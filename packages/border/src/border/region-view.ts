/** What a border reads about its region. An interface, since this package does not depend on the store. */
import type { Hlc } from "@patina/base";
import type { PlacementClass } from "../summary.js";

export interface RegionMember {
  readonly nodeId: string;
  readonly state: "alive" | "suspect" | "dead" | "left";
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
  /** The enlisted members without a recorded departure, whether they are up or not. */
  voters(): readonly string[];
  /** All known members except this agent. */
  members(): readonly RegionMember[];
  /** All app names that occur in rows. */
  apps(): readonly string[];
  /** `unreadable`: the schema's definition fails on this app's rows. */
  classOf(app: string): PlacementClass | "unreadable" | undefined;
  /** The highest stamp of the app's rows, including deleted ones. Equal data gives the same number on every agent. */
  highWater(app: string): Hlc;
  /** The highest stamp of all rows. */
  regionHighWater(): Hlc;
  /** True if versions are missing that exist or that this agent's rows depend on. */
  hasGaps(): boolean;
}
