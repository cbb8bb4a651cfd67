/**
 * The interface through which a worker's cache of apps (the view) reads the worker's own region. The regional agent
 * implements it on top of its replica. Besides each app's state, it reports whether the replica is stale or the worker
 * is isolated, so that the view can read the region through a router instead.
 */
import type { LocalApps } from "@patina/endpoints";
import type { Spellings } from "@patina/placement";
import type { AppChangeKind } from "../app-snapshot.ts";
import type { AppReply, RegionPart } from "../wire/messages.ts";

export interface OwnRegion {
  readonly name: string;
  /** The operator has stated that the fleet has no routers, and the worker knows of none. */
  readonly isStandalone?: () => boolean;
  /** The worker has confirmed with its peers that it is standalone, so no other region exists. */
  readonly isWholeFleet?: () => boolean;
  /** The worker name that this host's machines have in their rows. */
  readonly worker?: string;
  /** The app's state in the replica, or the reason why it cannot be read. */
  replyOf(app: string): AppReply<RegionPart>;
  /** The other apps that a case-insensitive lookup of this lower-case name could mean. */
  spellingsOf(lower: string): Spellings | undefined;
  /** The region's record of local apps. Undefined while the replica has none. */
  localApps?(): LocalApps | undefined;
  /** False until the region has taken the local apps that it is due to get from the routers. */
  hasRoutersLocalApps?(): boolean;
  /** False while the replica is stale, or is catching up after a start. */
  isCurrent?(): boolean;
  /** 0 while the replica is current. 5000 means that it may lack the changes of the last five seconds. */
  staleMs?(): number;
  /** The same for a replica that has yet to catch up after the agent's start. */
  catchUpMs?(): number;
  /** Whether this agent wrote the machine while its replica was not current, so that the other agents may lack the write. */
  hasWritten?(app: string, id: string): boolean;
  /** True while the replica cannot store any changes, as on a full disk. */
  isFrozen?(): boolean;
  /** Since when this agent has been cut off, meaning that it can reach less than half of its region. */
  cutOffSinceMs?(): number | undefined;
  /** This agent is cut off, but the routers tell it which other agents of its region are running. */
  hasRollCall?(): boolean;
  /**
   * This agent is cut off, and the region's other hosts respond on no port, so its proxies cannot reach their machines
   * either.
   */
  reachesNoPeer?(): boolean;
  /** The listener is called with an app or name that may have changed, or with undefined for all. */
  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void;
}
