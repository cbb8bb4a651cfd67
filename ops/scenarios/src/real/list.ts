/** The scenarios with real agents, in the order in which they are played. */
import type { Scenario } from "./scenario.ts";
import { absence } from "./scenarios/absence.ts";
import { crash, rollingRestart } from "./scenarios/crashes.ts";
import { loss, oneWayCut, partition } from "./scenarios/cuts.ts";
import { clockAhead, fullDisk } from "./scenarios/machines.ts";
import { regionLoss } from "./scenarios/region-loss.ts";
import { pause, slowLink } from "./scenarios/slowness.ts";

export const REAL_SCENARIOS: readonly Scenario[] = [
  crash,
  partition,
  oneWayCut,
  loss,
  pause,
  slowLink,
  fullDisk,
  clockAhead,
  rollingRestart,
  absence,
  regionLoss,
];
