/**
 * Opens the listener through which PostgreSQL clients, such as psql, query the agent's database. It connects the
 * protocol code to two services of the agent. Logins go through the HTTP API's authentication, with the password as
 * the bearer token. Queries run in a pool of child processes (`readers`).
 */
import type { Daemon, ListenerAccess, ListenerAuth } from "@patina/daemon";
import { newBytes } from "@patina/system";
import { defaultPostgresLimits as limits, type PostgresAgent } from "./ports.ts";
import { postgresConnections } from "./wire/connections.ts";

/** Where to listen, and who may connect. `name` is the setting that gave the address, such as `postgres.address`. */
export type ListenerSettings = ListenerAccess & { readonly name: string };

/** Empty values for the HTTP fields that the agent's shared authentication code expects. */
const NOT_HTTP = { method: "", url: "", host: undefined, origin: undefined, userAgent: undefined };
/** At shutdown, clients have this long to read their last responses. */
const LAST_ANSWERS_MS = 200;

export async function startListener(daemon: Daemon, settings: ListenerSettings): Promise<void> {
  const readers = daemon.openReaders(new URL("./postgres-reader.worker.ts", import.meta.url));
  const agentOf = (auth: ListenerAuth): PostgresAgent => ({
    limits,
    needsPassword: auth.needsCredentialToRead,
    catchingUp: daemon.catchingUp,
    // `held` is a handle with which the agent closes the connection if the token later expires or is revoked.
    admit: async ({ password, socket, held }) => {
      const authorization = password === undefined ? undefined : `Bearer ${password}`;
      const connection = { from: socket.remoteAddress, to: socket.localAddress, socket, held };
      const request = { ...NOT_HTTP, authorization, certificate: undefined, ...connection };
      return auth.admit(request, { right: "read", route: "PostgreSQL's protocol" });
    },
    query: async ({ sql, params }, asker) => readers.query(sql, params, undefined, asker),
    newSecret: newBytes,
  });
  await daemon.listen({
    ...settings,
    protocol: (auth) => ({
      onConnection: postgresConnections(agentOf(auth)),
      // `names` are offered by ALPN. `silentMs` limits the wait for a client's first byte, and for its handshake.
      tls: { names: ["postgresql"], silentMs: limits.loginMs },
      connectionsMax: limits.connectionsMax,
      lastAnswersMs: LAST_ANSWERS_MS,
    }),
  });
}
