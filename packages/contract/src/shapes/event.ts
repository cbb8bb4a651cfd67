/**
 * The API schema of one entry in the event log, which records who performed an operation such as a drain or a restore,
 * and how it ended. The routes for events and for the timeline share it.
 */
import { z } from "zod";
import { named } from "../schema.ts";

export const event = named("Event", () =>
  z.object({
    id: z.string(),
    at: z.string().describe("When it began, in ISO 8601."),
    action: z.string(),
    subject: z.string(),
    by: z.string().describe("The caller's credential, `anonymous`, or `patina` for what agents do by themselves."),
    user: z.string().optional().describe("The account and host that ran the command. No agent can check this."),
    from: z.string().optional().describe("The caller's address."),
    agent: z.string().optional().describe("The agent that recorded it."),
    reason: z.string().optional(),
    outcome: z.enum(["done", "failed", "interrupted", "unfinished"]).describe("`unfinished`: no end is recorded."),
    ended: z.string().optional(),
    detail: z.string().optional(),
  }),
);
