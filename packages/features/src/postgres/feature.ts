/**
 * The optional feature that lets PostgreSQL clients, such as psql and Grafana, run read-only queries on the agent's
 * SQLite database. This file declares the `[postgres]` configuration section, and starts the listener. Manual:
 * ops/guide/integrate/postgres.md.
 *
 *   wire/      the protocol: logging in, simple and extended queries, cancelling
 *   syntax/    parses a query into a tree
 *   compiler/  infers the types in that tree, and generates SQLite SQL that behaves as PostgreSQL would
 *   values/    PostgreSQL's types: their text forms, their binary forms and their casts
 *   sql/       the code for the query processes: the schema, the catalogs, and the functions that compiled queries call
 */
import { addressSchema, type Feature, listenerTokenSchema } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext } from "../context.js";
import type { ListenerSettings } from "./listener.js";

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

/** The listener can also be configured in the `[corrosion]` section, which existing configurations rely on. */
const olderKeys = z.object({ corrosion: z.object({ postgres_address: z.string(), token: z.string().optional() }) });

export const postgres: Feature<AgentContext, typeof sections> = {
  sections,
  async start({ daemon }, config) {
    const listen = async (wanted: ListenerSettings): Promise<void> =>
      (await import("./listener.js")).startListener(daemon, wanted);
    if (config.postgres !== undefined) {
      const { address, token } = config.postgres;
      await listen({ name: "postgres.address", address, token: { key: "postgres.token", text: token } });
    }
    const older = olderKeys.safeParse(config).data?.corrosion;
    if (older === undefined) return;
    const token = { key: "corrosion.token", text: older.token };
    await listen({
      name: "corrosion.postgres_address",
      address: older.postgres_address,
      token,
      // Existing configurations expect this listener to inherit `api.anonymous`, even at another IP address.
      inheritsAnywhere: true,
    });
  },
};
