/** Small values that many answers have. */
import { z } from "zod";
import { lazy, named } from "../schema.js";

/** For a field that clients may not rely on while a fleet is upgraded. */
export const NEWER = "Missing from agents of an earlier release.";

export const strings = lazy(() => z.array(z.string()));

export const counts = lazy(() => z.record(z.string(), z.int()));

/** Values by column. */
export const row = lazy(() => z.record(z.string(), z.unknown()));

export const stamp = lazy(() => z.string().describe("A stamp of the hybrid clock, in decimal."));

export const time = lazy(() => z.string().describe("ISO 8601, in UTC."));

export const placementClass = named("PlacementClass", () => z.enum(["serving", "standby"]));

export const indexGrade = named("IndexGrade", () => z.enum(["fresh", "stale", "expired"]));

export const location = named("Location", () => z.object({ lat: z.number(), lon: z.number() }));

export const cluster = named("Cluster", () => z.object({ name: z.string(), generation: z.int() }));

export const missingRegion = named("MissingRegion", () => z.object({ region: z.string(), reason: z.string() }));

export const retried = named("Retried", () => z.object({ applied: z.int(), remaining: z.int() }));

/** The fields with which a writer can wait for its write elsewhere. */
export const written = () => ({
  version: z.int().nullable().describe("Null if nothing has changed."),
  actor_id: z.string().describe("With the version, it names the write: `wait=ACTOR_ID:VERSION`."),
});

export const problem = named("Problem", () =>
  z.looseObject({
    type: z.string(),
    title: z.string(),
    status: z.int(),
    detail: z.string(),
    code: z.string().describe("The stable code of the error, for programs."),
    hint: z.string().optional().describe("What to do."),
  }),
);
