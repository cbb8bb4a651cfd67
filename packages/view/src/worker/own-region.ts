/** What a worker's view needs of the worker's own copy of its region. */
import type { Spellings } from "@patina/placement";
import type { AppReply, RegionPart } from "../wire/messages.js";

export interface OwnRegion {
  readonly name: string;
  /** The operator has stated that the fleet has no routers, and the worker knows of none. */
  readonly isStandalone?: () => boolean;
  /** The worker has confirmed that statement with its peers, so no other region exists. */
  readonly isWholeFleet?: () => boolean;
  /** The name that this host's machines have in their rows. */
  readonly worker?: string;
  replyOf(app: string): AppReply<RegionPart>;
  spellingsOf(lower: string): Spellings | undefined;
  /** More than 0 while this agent's copy as a whole may lack changes: it has all that are older than this. */
  staleMs?(): number;
  /** Whether this agent has written the machine while its copy was stale, so that the other agents may lack that. */
  hasWritten?(app: string, id: string): boolean;
  /** True while the copy takes no changes at all, as on a full disk. */
  isFrozen?(): boolean;
  /** Since when this agent hears less than half of its region. */
  cutOffSinceMs?(): number | undefined;
  /** It is cut off, but routers tell it which of the others run. */
  isWitnessed?(): boolean;
  /** It is cut off, and the other hosts of its region do not answer on any port. So its proxies cannot reach their machines either. */
  reachesNoPeer?(): boolean;
  /** The listener is called with an app or name that may have changed, or with undefined for all. */
  onChanged(listener: (app: string | undefined) => void): void;
}
