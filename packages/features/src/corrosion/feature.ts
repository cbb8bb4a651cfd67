/**
 * Serves the clients of Corrosion unchanged. Manual: ops/guide/integrate/corrosion.md.
 *
 *   http/     its HTTP API over HTTP/1.1 and HTTP/2, with its answers and the words of its errors
 *   admin/    its admin socket
 *   sql/      its SQL, for the processes that run queries: bookkeeping tables, functions, text in double quotes
 */
import { addressSchema, type Feature, listenerTokenSchema } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext } from "../context.js";

const sections = {
  /** Each listener is off without its address. */
  corrosion: z
    .strictObject({
      /** Corrosion's HTTP API. */
      address: addressSchema.optional(),
      /** An older name of `postgres.address`, which that feature reads. */
      postgres_address: addressSchema.optional(),
      /** Corrosion's admin socket, for the agent's user and group. */
      admin_socket: z
        .string()
        .regex(/^\/.{1,100}$/, "must be an absolute path of at most 100 characters")
        .optional(),
      token: listenerTokenSchema.optional(),
    })
    .refine((it) => (it.address ?? it.postgres_address ?? it.admin_socket) !== undefined, {
      error: "must have address, postgres_address or admin_socket",
    })
    .optional(),
};

export const corrosion: Feature<AgentContext, typeof sections> = {
  sections,
  async start({ daemon }, config) {
    const { address, admin_socket: adminSocket, token } = config.corrosion ?? {};
    if ((address ?? adminSocket) === undefined) return;
    const { startListeners } = await import("./listeners.js");
    await startListeners(daemon, { address, adminSocket, token });
  },
};
