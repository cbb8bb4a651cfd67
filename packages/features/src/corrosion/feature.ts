/**
 * The optional feature that lets clients of Corrosion, Fly.io's replicated SQLite service, use a Patina agent without
 * changes. This file declares the `[corrosion]` configuration section, and loads the listeners only if they are
 * configured. Manual: ops/guide/integrate/corrosion.md.
 *
 *   http/     Corrosion's HTTP API over HTTP/1.1 and HTTP/2, with the same responses and error texts
 *   admin/    Corrosion's admin socket
 *   sql/      Corrosion's SQL dialect for the query processes: bookkeeping tables, functions, double-quoted strings
 */
import { addressSchema, type Feature, listenerTokenSchema } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext } from "../context.ts";

const sections = {
  corrosion: z
    .strictObject({
      address: addressSchema.optional().describe("Serves Corrosion's HTTP API at this `HOST:PORT`."),
      postgres_address: addressSchema
        .optional()
        .describe("Opens the listener of `postgres.address`, with `corrosion.token` as its fixed password."),
      admin_socket: z
        .string()
        .regex(/^\/.{1,100}$/, "must be an absolute path of at most 100 characters")
        .optional()
        .describe("The path of Corrosion's admin socket, for the agent's user and group."),
      token: listenerTokenSchema
        .optional()
        .describe("A fixed token with the `write` permission. If it is set, callers without a token are rejected."),
    })
    .refine((it) => (it.address ?? it.postgres_address ?? it.admin_socket) !== undefined, {
      error: "must have address, postgres_address or admin_socket",
    })
    .optional()
    .describe("Listeners for Corrosion's clients. Each is enabled only if its address is set."),
};

export const corrosion: Feature<AgentContext, typeof sections> = {
  sections,
  async start({ daemon }, config) {
    const { address, admin_socket: adminSocket, token } = config.corrosion ?? {};
    // `postgres_address` is not handled here, because the PostgreSQL feature opens that listener.
    if ((address ?? adminSocket) === undefined) return;
    const { startListeners } = await import("./listeners.ts");
    await startListeners(daemon, { address, adminSocket, token });
  },
};
