/** The fleets on which the scenario runs, and where their machines and clients are. */
import { type FleetOptions, THREE_HOSTS, TWO_REGIONS } from "@patina/testkit";
import { type Case, CASES, FAR_CALLERS, FIRST_STEPS_CASES, GLOBAL, NEAR, OTHER, PROXY_HOST } from "./cases.ts";

export interface Layout {
  readonly options: FleetOptions;
  readonly cases: readonly Case[];
  /** The workers that run no machine of the app. */
  readonly withoutApp: readonly string[];
  readonly withoutClients: readonly string[];
  /** How many agents of its region the example proxy knows. */
  readonly exampleAgents: number;
  /** Between any two hosts. HAProxy takes the first reply, so without a delay it may hide a stale local agent by luck. */
  readonly roundTripMs: number;
}

const FIRST_STEPS = {
  cases: FIRST_STEPS_CASES,
  withoutApp: [PROXY_HOST],
  withoutClients: [],
  exampleAgents: 3,
  // More than a real region has, so that the local agent usually replies first even on busy cores.
  roundTripMs: 10,
} as const;

export const FLEETS = ["three-hosts", "two-regions", "ten-hosts"] as const;
export type FleetName = (typeof FLEETS)[number];

/** Only the rollback runs on `one-host`. */
export const LAYOUTS: Readonly<Record<FleetName | "one-host", Layout>> = {
  "one-host": { ...FIRST_STEPS, options: { ...THREE_HOSTS, hosts: { [NEAR]: 1 } }, cases: [], withoutApp: [] },
  "three-hosts": { ...FIRST_STEPS, options: THREE_HOSTS },
  "two-regions": { ...FIRST_STEPS, options: TWO_REGIONS },
  "ten-hosts": {
    // With three workers, one faulty worker is no more than a third of its region.
    options: { hosts: { [GLOBAL]: 2, [NEAR]: 3, [OTHER]: 3, [FAR_CALLERS]: 2 }, machines: 0 },
    cases: CASES,
    withoutApp: [`${FAR_CALLERS}-1`, `${FAR_CALLERS}-2`],
    // This worker is only the far callers' second agent.
    withoutClients: [`${FAR_CALLERS}-2`],
    exampleAgents: 2,
    roundTripMs: 0,
  },
};
