/**
 * The optional feature that lets PostgreSQL clients, such as psql and Grafana, run read-only queries on the agent's
 * SQLite database. This file declares the `[postgres]` configuration section, and starts the listener. Manual:
 * ops/guide/reference/postgres.md.
 *
 *   wire/      the protocol: logging in, simple and extended queries, cancelling
 *   syntax/    parses a query into a tree
 *   compiler/  infers the types in that tree, and generates SQLite SQL that behaves as PostgreSQL would
 *   values/    PostgreSQL's types: their text forms, their binary forms and their casts
 *   sql/       the code for the query processes: the schema, the catalogs, and the functions that compiled queries call
 */
import { addressSchema, type Feature, listenerTokenSchema } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext } from "../context.ts";
import type { ListenerSettings } from "./listener.ts";

const sections = {
  postgres: z
    .strictObject({
      address: addressSchema.describe("Listens at this `HOST:PORT`."),
      token: listenerTokenSchema
        .optional()
        .describe(
          "A fixed password that is accepted in addition to tokens. If it is set, every caller needs a password.",
        ),
    })
    .optional()
    .describe("A listener for read-only queries from PostgreSQL clients."),
};

/**
 * Existing configurations rely on setting the listener in `[corrosion]`, the section for compatibility with Fly.io's
 * Corrosion. Another feature declares that section. If both sections have an address, two listeners start.
 */
const corrosionKeys = z.object({ corrosion: z.object({ postgres_address: z.string(), token: z.string().optional() }) });

export const postgres: Feature<AgentContext, typeof sections> = {
  sections,
  async start({ daemon }, config) {
    const listen = async (wanted: ListenerSettings): Promise<void> =>
      (await import("./listener.ts")).startListener(daemon, wanted);
    if (config.postgres !== undefined) {
      const { address, token } = config.postgres;
      await listen({ name: "postgres.address", address, token: { key: "postgres.token", text: token } });
    }
    const corrosion = corrosionKeys.safeParse(config).data?.corrosion;
    if (corrosion === undefined) return;
    const token = { key: "corrosion.token", text: corrosion.token };
    await listen({
      name: "corrosion.postgres_address",
      address: corrosion.postgres_address,
      token,
      // `api.anonymous` says what callers without a token may do. Existing configurations expect it to apply to this
      // listener too, even if it listens at another IP address than the HTTP API.
      inheritsAnywhere: true,
    });
  },
};
