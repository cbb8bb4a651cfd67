/** Connects the listener for PostgreSQL's clients to the agent. */
import { defaultPostgresLimits as limits, type PostgresAgent, postgresConnections } from "@patina/postgres";
import { type Closing, newBytes } from "@patina/system";
import { Door } from "./door.js";
import { listen } from "./listen.js";
import { type ListenerParts, readersOf } from "./parts.js";

const NOT_HTTP = { method: "", url: "", host: undefined, origin: undefined, userAgent: undefined };

export async function startPostgres(parts: ListenerParts, address: string, closing: Closing): Promise<void> {
  const readers = readersOf(parts, new URL("./postgres-reader.worker.js", import.meta.url), closing);
  const door = new Door(parts, address);
  const agent: PostgresAgent = {
    limits,
    needsPassword: door.needsCredential,
    admit: async ({ password, from, to }) => {
      const authorization = password === undefined ? undefined : `Bearer ${password}`;
      return door.admit({ ...NOT_HTTP, authorization, from, to }, "read", "PostgreSQL's protocol");
    },
    query: async ({ sql, params }, signal) => readers.query(sql, params, undefined, signal),
    newSecret: newBytes,
  };
  const { connectionsMax } = limits;
  await listen(
    { key: "corrosion.postgres_address", address, connectionsMax, onConnection: postgresConnections(agent) },
    parts.log,
    closing,
  );
}
