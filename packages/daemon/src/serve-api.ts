/**
 * Opens an agent's HTTP API, as the last step of its start. The routes that all agents have are combined with those of
 * the agent's tier (regional agent or router). They are served at `api.address` and, if it is configured, at
 * `api.local`, a second listener for clients on this host.
 */
import {
  type AgentPort,
  agentRoutes,
  type DirectRoute,
  type ExtraHandlers,
  type GenerationsPort,
  httpProtocol,
  kindOfRequest,
} from "@patina/api";
import { rewriteAt, RowSaver, SalvageFiles, watchRevertedLeases } from "@patina/backup";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import type { Listener } from "./listeners/listeners.ts";
import type { DaemonParts } from "./daemon-parts.ts";
import { ownersPort } from "./database-ports.ts";

/** Throws `port-in-use` or `config-invalid`. */
export async function serveApi(
  parts: DaemonParts,
  agent: AgentPort,
  tierRoutes: Hono,
  handlers: ExtraHandlers | undefined,
): Promise<void> {
  const { database, driver, access, catchingUp } = parts;
  const { guard } = access;
  const app = agentRoutes({
    agent,
    liveQueries: parts.liveQueries,
    checkpoints: parts.checkpoints,
    generations: generationsPortOf(parts),
    integrity: parts.integrity,
    owners: ownersPort(database),
    rewrite: async (batch, asker) => rewriteAt(agent, driver.replica, batch, asker),
    salvage: watchSavedRows(parts),
    catchingUp,
    monotonicMs: () => systemNow().monotonicMs,
    wallMs: () => systemNow().wallMs,
    onAnswered: parts.metrics.onAnswered,
    tierRoutes,
    checkSigned: handlers?.checkSigned,
    access,
    guard,
  });

  // For speed, `handlers.direct` answers some requests before they reach Hono. Undefined leaves a request to Hono.
  // Until the agent has caught up with its peers, Hono gets every request, because only its routes can report that.
  const direct: DirectRoute = (url, request) =>
    catchingUp.hasCaughtUp() ? handlers?.direct?.(url, request) : undefined;
  // `anonymous` is the permission that a listener gives to callers without a credential.
  const protocol: Listener["protocol"] = ({ anonymous }) =>
    httpProtocol(app, { ...handlers, direct, guard, anonymous, kindOf: (request) => kindOfRequest(app, request) });

  await openListeners(parts, protocol);
}

function generationsPortOf({ generations, link }: DaemonParts): GenerationsPort | undefined {
  if (generations === undefined || link === undefined) return undefined;
  const { stage, discardStage } = link;
  return { check: async () => generations.check(), pending: async () => generations.pending(), stage, discardStage };
}

async function openListeners(parts: DaemonParts, protocol: Listener["protocol"]): Promise<void> {
  const { config, database, listeners, log } = parts;
  const { address, local } = config.api;
  await listeners.listen({ name: "the API", address, protocol });
  if (local === undefined) return;
  const localAddress = local.address.replace(/^unix:/, "");
  try {
    await listeners.listen({ name: "api.local", address: localAddress, anonymous: local.right, protocol });
  } catch (err) {
    // A Unix socket is a file, which a failed disk cannot create. The agent runs without the socket, and restarts
    // once the disk works again.
    const hasDiskFailed = database.disk.trouble === "doubtful";
    if (!hasDiskFailed) throw err;
    log.warn({ err }, "cannot open api.local while the disk is not writable");
  }
}

/**
 * When a backup has replaced an agent's data, the agent saves ("salvages") its newer rows to files. This returns those
 * files for the API, and registers health warnings (findings) about them. Rows that an operator rolled back on
 * purpose get only a `reminder`. Any others are a `fault`, because they may be writes that nobody meant to lose.
 */
function watchSavedRows({ findings, dataDir, database, driver, log, closing }: DaemonParts): SalvageFiles {
  const onChanged = (): void => findings.checkAll();
  const saver = new RowSaver({
    nodeDir: dataDir.path,
    databasePath: dataDir.databasePath,
    say: (message, details) => log.warn(details, message),
    onChanged,
    isSettling: () => driver.replica.is("settling"),
  });
  closing.add(() => saver.close());
  const files = new SalvageFiles(dataDir.path, database.cluster.name, onChanged, saver);
  findings.watch("unsaved-rows", () => saver.fault);
  findings.watch("salvaged-rows", () => files.fault);
  findings.watch("rolled-back-rows", () => files.reminder);
  findings.watch("reverted-leases", watchRevertedLeases(dataDir.path, database));
  // Update the findings now, so that even the first response of `/readyz` mentions the saved rows.
  if ((files.fault ?? files.reminder ?? saver.fault) !== undefined) findings.checkAll();
  return files;
}
