/** Connects Corrosion's HTTP API and admin socket to the agent. */
import { AppError, must } from "@patina/base";
import {
  adminConnections,
  type CorrosionAgent,
  defaultCorrosionLimits as limits,
  httpConnections,
  TableUpdates,
} from "@patina/corrosion";
import { parseSchema, SCHEMAS_TABLE_NAME } from "@patina/store";
import { type Closing, systemNow } from "@patina/system";
import { readSchema } from "../program.js";
import { ApplyLag } from "./apply-lag.js";
import { Door } from "./door.js";
import { listen } from "./listen.js";
import { type ListenerParts, readersOf } from "./parts.js";

const ADMIN_CONNECTIONS_MAX = 64;

export async function startCorrosion(parts: ListenerParts, closing: Closing): Promise<void> {
  const { config, driver, log } = parts;
  const { address, admin_socket: path } = config.corrosion ?? {};
  const lag = new ApplyLag(driver.store);
  const agent = agentOf(parts, address === undefined ? undefined : new Door(parts, address), lag, closing);
  if (path !== undefined) {
    const admin = { address: path, connectionsMax: ADMIN_CONNECTIONS_MAX, onConnection: adminConnections(agent) };
    await listen({ key: "corrosion.admin_socket", ...admin }, log, closing);
  }
  if (address === undefined) return;
  const updates = new TableUpdates(agent);
  driver.onEvent((event) => {
    if (event.kind !== "changed") return;
    updates.onChanged(event.rows);
    if (event.rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) updates.onNewSchema();
    if (event.source === "remote") lag.onApplied();
  });
  const { onConnection, close } = httpConnections(agent, updates);
  closing.add(close);
  await listen(
    { key: "corrosion.address", address, connectionsMax: limits.connectionsMax, onConnection },
    log,
    closing,
  );
}

function agentOf(parts: ListenerParts, door: Door | undefined, lag: ApplyLag, closing: Closing): CorrosionAgent {
  const { agent, driver, liveQueries } = parts;
  const { store } = driver;
  const readers = readersOf(parts, new URL("./corrosion-reader.worker.js", import.meta.url), closing);
  return {
    limits,
    now: systemNow,
    origin: () => store.origin,
    admit: async (caller, right, route) => must(door, "an address").admit(caller, right, route),
    write: async (statements) => agent.write({ kind: "statements", statements }),
    query: async ({ sql, params }, deadlineMs, signal) => readers.query(sql, params, deadlineMs, signal),
    subscribe: async (query, given) => {
      const options = { ...given, isCorrosion: true };
      return typeof query === "string"
        ? liveQueries.attach(query, options)
        : liveQueries.open(query.sql, query.params, options);
    },
    subscriptions: async () => liveQueries.list(),
    tables: () => parseSchema(agent.schema().sql).tables.map(({ name }) => name),
    holdings: () => store.holdings(),
    health: () => ({ problems: agent.readiness().reasons, lagP99: lag.p99(), unapplied: store.quarantinedCount() }),
    peers: () => driver.members(),
    roundTripsMs: async () => driver.roundTripsMs(),
    reloadSchema: async () => reloadSchema(parts),
  };
}

async function reloadSchema({ config, agent, log }: ListenerParts): Promise<readonly string[]> {
  if (config.schema === undefined) {
    throw new AppError("config-invalid", "this agent has no schema files", {
      hint: "Set schema.paths, or use `patina schema apply`.",
    });
  }
  const { plan, write, version } = await agent.planSchema(readSchema(config.schema.paths), []);
  if (write === undefined) return [];
  const outcome = await agent.write({ kind: "rows", rows: [write] });
  if (!outcome.ok) throw outcome.error;
  log.info({ audit: { who: "the admin socket", version } }, "the schema files were applied");
  return plan.adds;
}
