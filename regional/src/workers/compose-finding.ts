/** Reports this worker's Compose services that were meant to be local, but whose apps have another name. */
import { appsMissedBy, COMPOSE_SERVICE_KEY, rowPrefix } from "@patina/endpoints";
import { missedAppsText } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.ts";

/** A range of the primary key, so that this reads only one registrar's rows, however large the region is. */
const COMPOSE_ROWS = "SELECT DISTINCT app, meta FROM machines WHERE id > ? AND id < ? AND instr(meta, ?) > 0";

export function watchComposeFinding(daemon: HostAgent): void {
  const { database } = daemon;
  const prefix = rowPrefix(database.owners.self.worker, "docker");
  daemon.watchFinding("misnamed-local-apps", () => {
    const rule = database.orders.localApps;
    if (rule === undefined || rule.patterns.length === 0) return undefined;
    const columns = database.apps.machineTables().includes("machines") ? database.columns("machines") : [];
    if (!["id", "app", "meta"].every((it) => columns.includes(it))) return undefined;
    const found = database.read(COMPOSE_ROWS, [prefix, `${prefix}\u{10FFFF}`, COMPOSE_SERVICE_KEY]);
    const rows = found.map(([app, meta]) => ({ app, meta }));
    const missed = appsMissedBy(rule, rows);
    if (missed.length === 0) return undefined;
    const { mistake, remedy } = missedAppsText(missed);
    return `${mistake}. ${remedy}`;
  });
}
