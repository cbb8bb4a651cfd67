/**
 * Opens the HTTP API and the admin socket through which clients of Corrosion, Fly.io's replicated SQLite service, can
 * use Patina unchanged. `feature.ts` calls this if either is configured. This file also builds the `CorrosionAgent`
 * adapter, through which the protocol code in `http/` and `admin/` reaches the running agent.
 */
import { changesIn, type Requester, type RequestProtocol } from "@patina/api";
import { AppError } from "@patina/base";
import { type Daemon, type ListenerAuth, readSchema } from "@patina/daemon";
import type { ReaderPool } from "@patina/queries";
import { parseSchema, SCHEMAS_TABLE_NAME } from "@patina/database";
import { systemNow } from "@patina/system";
import { adminConnections } from "./admin/admin-socket.ts";
import { type CorrosionAgent, defaultCorrosionLimits as limits } from "./ports.ts";
import { httpConnections, LAST_ANSWERS_MS } from "./http/connections.ts";
import { TableUpdates } from "./http/table-updates.ts";
import { ApplyLag } from "./apply-lag.ts";

const ADMIN_CONNECTIONS_MAX = 64;

const ADMIN_SOCKET: Requester = {
  caller: { name: "the admin socket" },
  share: "",
  mayReadSecrets: false,
  signal: new AbortController().signal,
};

interface ListenerSettings {
  readonly address: string | undefined;
  readonly adminSocket: string | undefined;
  readonly token: string | undefined;
}

export async function startListeners(daemon: Daemon, { address, adminSocket, token }: ListenerSettings): Promise<void> {
  const lag = new ApplyLag(daemon.database); // Measures replication lag for `/v1/health`.
  const readers = daemon.openReaders(new URL("./corrosion-reader.worker.ts", import.meta.url));
  if (adminSocket !== undefined) {
    await daemon.listen({
      name: "corrosion.admin_socket",
      address: adminSocket,
      // The protocol does not identify its callers, so only the socket's file permissions protect it.
      hasNoCallers: true,
      protocol: (auth) => ({
        onConnection: adminConnections(agentOf(daemon, auth, readers, lag)),
        connectionsMax: ADMIN_CONNECTIONS_MAX,
        lastAnswersMs: LAST_ANSWERS_MS,
      }),
    });
  }
  if (address === undefined) return;
  await daemon.listen({
    name: "corrosion.address",
    address,
    token: { key: "corrosion.token", text: token },
    // Callers without a credential get the permission `api.anonymous`, even if this listener and the agent's own API
    // have different IP addresses. At a different address that other hosts can reach, they get at most `read`.
    inheritsAnywhere: true,
    protocol: (auth) => httpApi(daemon, agentOf(daemon, auth, readers, lag), lag),
  });
}

/** Builds the HTTP protocol, and reports database changes to its update streams and to the lag measurement. */
function httpApi(daemon: Daemon, agent: CorrosionAgent, lag: ApplyLag): RequestProtocol {
  const updates = new TableUpdates(agent);
  daemon.onEvent((event) => {
    if (event.kind !== "changed") return;
    updates.onChanged(event.rows);
    if (event.rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) updates.onNewSchema();
    if (event.source === "remote") lag.onApplied();
  });
  return httpConnections(agent, updates);
}

function agentOf(daemon: Daemon, auth: ListenerAuth, readers: ReaderPool, lag: ApplyLag): CorrosionAgent {
  const { agent, database, liveQueries } = daemon;
  return {
    limits,
    now: systemNow,
    origin: () => database.origin,
    catchingUp: daemon.catchingUp,
    admit: async (caller, right, route) => auth.admit({ ...caller, certificate: undefined }, { right, route }),
    write: async (statements, asker) => agent.write({ kind: "statements", statements }, asker),
    query: async ({ sql, params }, deadlineMs, asker) => readers.query(sql, params, deadlineMs, asker),
    subscribe: async (idOrQuery, given, signal) => {
      const options = { ...given, isCorrosion: true }; // Selects Corrosion's format for the stream's lines.
      // A client either resumes a subscription by its id, or starts one with SQL.
      return typeof idOrQuery === "string"
        ? liveQueries.attach(idOrQuery, options)
        : liveQueries.open(idOrQuery.sql, idOrQuery.params, options, signal);
    },
    subscriptions: async () => liveQueries.list(),
    tables: () => parseSchema(agent.schema().sql).tables.map(({ name }) => name),
    holdings: () => database.holdings(),
    health: () => ({ problems: agent.readiness().reasons, lagP99: lag.p99(), unapplied: database.quarantinedCount() }),
    peers: () => daemon.members(),
    roundTripsMs: async () => daemon.roundTripsMs(),
    reloadSchema: async () => reloadSchema(daemon),
  };
}

/** Applies the configured schema files, and returns what they have added to the schema. */
async function reloadSchema({ config, agent, log }: Daemon): Promise<readonly string[]> {
  if (config.schema === undefined) {
    throw new AppError("config-invalid", "this agent has no schema files", {
      hint: "Set schema.paths, or use `patina schema apply FILE --region REGION`.",
    });
  }
  const { plan, write, version } = await agent.planSchema(readSchema(config.schema.paths), []);
  // `write` is the row that records the new schema version. It is undefined if the schema is unchanged.
  if (write === undefined) return [];
  const outcome = await agent.write({ kind: "rows", rows: [write] }, ADMIN_SOCKET);
  if (!outcome.ok) throw outcome.error;
  log.info({ audit: { who: ADMIN_SOCKET.caller.name, version } }, "the schema files were applied");
  const operation = { action: "schema", subject: `version ${version}` };
  await agent.events.recordDone(ADMIN_SOCKET, operation, changesIn(plan));
  return plan.adds;
}
