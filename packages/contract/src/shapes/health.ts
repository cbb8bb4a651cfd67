/** Findings, and the apps that are hurt. */
import { SEVERITIES } from "@patina/health";
import { z } from "zod";
import { lazy, named } from "../schema.js";
import { NEWER, strings } from "./values.js";

export const severity = named("Severity", () => z.enum(SEVERITIES).describe("A problem makes `patina status` fail."));

export const reportedFinding = named("Finding", () =>
  z.object({
    name: z.string(),
    severity: severity(),
    text: z.string(),
    impact: z.string().optional().describe(`Whether traffic is affected. ${NEWER}`),
    remedy: z.string(),
    runbook: z.string(),
  }),
);

export const waitingMs = lazy(() =>
  z.number().optional().describe(`For how long changes have waited for a checkpoint. 0 if none waits. ${NEWER}`),
);

const someApps = named("SomeApps", () =>
  z.object({
    count: z.int(),
    names: strings().describe("The first few."),
    causes: z.array(z.object({ region: z.string(), cause: z.string(), apps: z.int() })),
  }),
);

export const hurtApps = named("HurtApps", () =>
  z.object({
    down: someApps().describe("Apps that should run, and have no passing machine in any region."),
    degraded: someApps().describe("Apps without a passing machine in one region, which another region serves."),
    uncounted: strings().describe("Regions whose hurt apps are not all known, so both counts may be too low."),
  }),
);
