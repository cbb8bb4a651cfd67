/**
 * Small schemas that many API routes share, such as a row, a timestamp and the body of an error response (`problem`).
 * Each is a function that builds its schema on first use, to save memory.
 */
import { z } from "zod";
import { lazy, named } from "../schema.ts";

export const strings = lazy(() => z.array(z.string()));

export const counts = lazy(() => z.record(z.string(), z.int()));

/** A database row, as values by column name. */
export const row = lazy(() => z.record(z.string(), z.unknown()));

export const stamp = lazy(() => z.string().describe("A timestamp of the hybrid logical clock, in decimal."));

export const time = lazy(() => z.string().describe("ISO 8601, in UTC."));

/** An app's status in a region: `serving` if it has a started machine there, and otherwise `standby`. */
export const placementClass = named("PlacementClass", () => z.enum(["serving", "standby"]));

/** Rates how recent a region's last heartbeat is. */
export const indexGrade = named("IndexGrade", () => z.enum(["fresh", "stale", "expired"]));

export const location = named("Location", () => z.object({ lat: z.number(), lon: z.number() }));

export const cluster = named("Cluster", () => z.object({ name: z.string(), generation: z.int() }));

export const missingRegion = named("MissingRegion", () => z.object({ region: z.string(), reason: z.string() }));

export const retried = named("Retried", () => z.object({ applied: z.int(), remaining: z.int() }));

/** The fields that identify a write, so that the client can wait for it at another agent. */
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
