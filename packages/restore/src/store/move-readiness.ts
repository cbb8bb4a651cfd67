/** Decides whether a move may begin or go on, from what the stores and the agents show. */
import { AppError } from "@patina/base";
import type { Arrival } from "@patina/checkpoint";
import type { Survey } from "./survey.js";

export interface Destination {
  readonly url: string;
  readonly arrival: Arrival;
  readonly hasCheckpoints: boolean;
}

/** Two histories in one store could not be told apart, so a move needs an unused one, or its own unfinished copy. */
export function whyUnfit(
  { url, arrival, hasCheckpoints }: Destination,
  from: string,
  isMarked: boolean,
): AppError | undefined {
  const isOwn = arrival.from === from && (arrival.state === "begun" || isMarked);
  if (isOwn || (arrival.state === "none" && !hasCheckpoints && !isMarked)) return undefined;
  const what = isMarked ? `has no copy of ${from}, although the mark there names it` : "is in use already";
  return new AppError("store-differs", `${url} ${what}`, {
    hint: isMarked
      ? `Check the URL's credentials and endpoint. If that copy is lost, delete sealing/moved-* in ${from}, and move again.`
      : "Move to an empty bucket or prefix. Another key needs one too, since objects are never overwritten.",
  });
}

/** Agents that would go on with the former store unnoticed. Hosts that are down meet its mark when they start. */
export function whyNotReady({ running, silent }: Survey, isForced: boolean): AppError | undefined {
  const earlier = running.filter(({ keys }) => keys === undefined).map(({ name }) => name);
  if (earlier.length > 0) {
    return new AppError("not-ready", `agents of an earlier release cannot switch stores: ${earlier.join(", ")}`, {
      hint: "Upgrade or stop them first. The fleet still uses its former store.",
    });
  }
  const unsure = silent.filter(({ cluster, isAlive }) => isAlive || running.every((it) => it.cluster !== cluster));
  if (unsure.length === 0 || isForced) return undefined;
  const lines = unsure.map(({ name, reason }) => `${name}: ${reason}`).join("\n  ");
  return new AppError("not-ready", `these hosts do not answer, and no member says that they are down:\n  ${lines}`, {
    hint: "Run the command where it reaches them. With --force they are left behind, and take no checkpoints until you run it again.",
  });
}
