/**
 * The preconditions of `patina fleet move-store`, which moves a fleet's checkpoints to another object store. One
 * function checks the destination, and the other checks the agents. Each returns the error that should stop the move,
 * or undefined if it may begin or continue.
 */
import { AppError } from "@patina/base";
import type { IncomingMove } from "@patina/checkpoint";
import type { Survey } from "./survey.ts";

export interface Destination {
  readonly url: string;
  /** The destination's record of a move into it: whether one has begun or is done, and from which store. */
  readonly arrival: IncomingMove;
  readonly hasCheckpoints: boolean;
}

/**
 * The destination must be unused, or hold this same move's copy, because two histories in one store could not be told
 * apart. A move first records `begun` in the destination, then commits by writing a move record to the old store
 * (`from`), and finally records `done` in the destination. An interrupted move may continue after any of these steps.
 */
export function whyDestinationUnusable(
  { url, arrival, hasCheckpoints }: Destination,
  from: string,
  isCommitted: boolean,
  cluster: string | undefined,
): AppError | undefined {
  const isFromOldStore = arrival.from === from && arrival.cluster === cluster;
  if (isCommitted) {
    // An earlier run has copied the checkpoints, so the destination must have a record of that copy.
    if (isFromOldStore) return undefined;
    return new AppError("store-differs", `${url} has no copy of ${from}, although the move record there names it`, {
      hint: `Check the URL's credentials and endpoint. If that copy is lost, delete ${cluster === undefined ? "sealing/moved-*" : `v1/${cluster}/moved/`} in ${from}, and move again.`,
    });
  }
  const isUnused = arrival.state === "none" && !hasCheckpoints;
  const hasThisMoveBegun = isFromOldStore && arrival.state === "begun";
  if (isUnused || hasThisMoveBegun) return undefined;
  return new AppError("store-differs", `${url} is in use already`, {
    hint: "Move to an empty bucket or prefix. Another key needs one too, since objects are never overwritten.",
  });
}

/**
 * Rejects the move if an agent might keep using the old store unnoticed. The `silent` hosts did not respond. Those that
 * are known to be down are no obstacle, because they find the move record when they start.
 */
export function whyNotReady({ running, silent }: Survey, isForced: boolean): AppError | undefined {
  // An unreachable host may be running if its peers consider it alive, or if no agent of its cluster responded at all.
  const possiblyRunning = silent.filter(
    ({ cluster, isAlive }) => isAlive || running.every((it) => it.cluster !== cluster),
  );
  if (possiblyRunning.length === 0 || isForced) return undefined;
  const lines = possiblyRunning.map(({ name, reason }) => `${name}: ${reason}`).join("\n  ");
  return new AppError("not-ready", `these hosts do not answer, and no member says that they are down:\n  ${lines}`, {
    hint: "Run the command where it reaches them. With --force they are left behind, and take no checkpoints until you run it again.",
  });
}
