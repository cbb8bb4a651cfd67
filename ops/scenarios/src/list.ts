/** All simulated scenarios, by number. */
import { deafNode, isolatedNode } from "./isolation.ts";
import { manyRestarts, massRestart } from "./restarts.ts";
import { absurdIncarnation, staleAliveClaim, mutualDeath, noResurrection } from "./rumours.ts";
import type { Scenario } from "./scenario.ts";
import { changingRoundTrips, overwhelmed, stalls, stalledMainThread } from "./slowness.ts";

export const SCENARIOS: readonly Scenario[] = [
  massRestart,
  noResurrection,
  staleAliveClaim,
  absurdIncarnation,
  mutualDeath,
  manyRestarts,
  isolatedNode,
  deafNode,
  overwhelmed,
  stalls,
  stalledMainThread,
  changingRoundTrips,
];
