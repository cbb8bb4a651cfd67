/**
 * The API schemas for health information, which several routes share. A finding is a problem, warning or note as
 * `patina status` shows it. `HurtApps` is the released name for the summary of unhealthy apps, and an "emptied" app is
 * one that has recently lost its last endpoint.
 */
import { STATUSES } from "@patina/endpoints";
import { SEVERITIES } from "@patina/health";
import { z } from "zod";
import { lazy, named } from "../schema.ts";
import { strings } from "./values.ts";

export const severity = named("Severity", () => z.enum(SEVERITIES).describe("A problem makes `patina status` fail."));

export const reportedFinding = named("Finding", () =>
  z.object({
    name: z.string(),
    severity: severity(),
    text: z.string(),
    impact: z.string().optional().describe("Whether traffic is affected."),
    remedy: z.string(),
    runbook: z.string(),
  }),
);

export const waitingMs = lazy(() =>
  z.number().optional().describe("How long changes have been waiting for a checkpoint, or 0 if all are backed up."),
);

export const someNames = named("SomeNames", () =>
  z.object({ count: z.int(), names: strings().describe("The first few names.") }),
);

export const localApps = named("LocalApps", () =>
  z.object({
    patterns: strings().describe("Names and patterns such as `*-db`, sorted and in lower case."),
    changing: strings()
      .optional()
      .describe("Patterns that have just been added or removed, so that other clusters may not have the change yet."),
    inheritable: z
      .boolean()
      .optional()
      .describe("At a router: whether a new region may take these patterns as its own."),
  }),
);

const containerLabel = named("Container", () =>
  z.object({
    name: z.string(),
    image: z.string().optional(),
    unit: z.string().optional().describe("The systemd unit that runs the container."),
  }),
);

/** The fields that describe a machine for people. */
export const machineDescription = () => ({
  status: z
    .string()
    .optional()
    .describe(`One of ${STATUSES.join(", ")}.`),
  cause: z.string().optional().describe("Why the machine is not healthy, in words."),
  container: containerLabel().optional(),
});

export const exampleMachine = named("ExampleMachine", () =>
  z.object({
    name: z.string().describe("The name of its container, or else its id."),
    worker: z.string().optional(),
    status: z.string().describe("`starting` if all machines that count as failing are starting, or else `failing`."),
    cause: z.string().optional(),
  }),
);

const someApps = named("SomeApps", () =>
  z.object({
    count: z.int(),
    names: strings().describe("The names of the first few apps."),
    causes: z.array(z.object({ region: z.string(), cause: z.string(), apps: z.int() })),
    examples: z
      .array(z.object({ app: z.string(), region: z.string(), ...exampleMachine().shape }))
      .optional()
      .describe("A failing or starting machine of each of the first few apps that have one."),
    local: someNames().optional().describe("The apps that are local in a region where they are unhealthy, if any."),
  }),
);

export const emptiedApp = named("EmptiedApp", () =>
  z.object({
    app: z.string(),
    agoMs: z.number().describe("The time since the app lost its last endpoint."),
    deleted: z.int().describe("Machines that were deleted."),
    stopped: z.int().describe("Machines that left the state that receives traffic."),
    addressChanged: z.int().describe("Machines whose address became empty or invalid."),
    inDemand: z.boolean().describe("A caller is known to have asked for the app recently."),
    localIn: strings().optional().describe("For a local app, the regions in which it has lost its last endpoint."),
  }),
);

const emptiedApps = named("EmptiedApps", () =>
  z.object({
    count: z.int(),
    first: z.array(emptiedApp()).describe("The few most urgent ones."),
    isWhole: z.boolean().describe("False if a region has reached a limit, so that the count may be too low."),
    unchecked: z
      .array(z.object({ region: z.string(), reason: z.string() }))
      .describe("Regions whose history could not be read."),
  }),
);

export const machineCounts = named("MachineCounts", () =>
  z.object({
    passing: z.int(),
    failing: z.int(),
    silent: z.int().describe("Machines whose worker or registrar is unreachable."),
  }),
);

export const impairedApp = named("ImpairedApp", () =>
  z.object({
    app: z.string(),
    machines: machineCounts(),
    workers: strings().describe("The first few workers on which the app is failing."),
    workerCount: z.int().describe("The number of workers on which the app is failing."),
    example: exampleMachine().optional(),
  }),
);

const mostlyFailingApps = named("MostlyFailingApps", () =>
  z.object({
    count: z.int(),
    first: z.array(z.object({ ...impairedApp().shape, region: z.string() })).describe("The few worst ones."),
    isWhole: z.boolean().describe("False if a region has reached a limit, so that the count may be too low."),
  }),
);

export const hurtApps = named("HurtApps", () =>
  z.object({
    down: someApps().describe(
      "Apps that should be running, but have no healthy machine in any region, or in a region where they are local.",
    ),
    degraded: someApps().describe("Apps that have no healthy machine in some region, but are served by another."),
    emptied: emptiedApps().optional().describe("Apps that have lost their last endpoint in the past 15 minutes."),
    mostlyFailing: mostlyFailingApps()
      .optional()
      .describe("Apps that a region still serves, although half or more of their machines there are failing."),
    uncounted: strings().describe("Regions whose unhealthy apps are not all known, so both counts may be too low."),
  }),
);
