/**
 * Finds the Compose services that a pattern of local apps was probably meant for, but misses. With
 * `--compose-names project`, the service `db` of the project `shop` is the app `shop-db`. The pattern `db` then protects
 * nothing, and the app's clients fail over to another region's database.
 */
import { type MachineRow, metaOf } from "./labels.ts";

/** The key in `meta` under which a registrar names the Compose service, if the app's name has the project as a prefix. */
export const COMPOSE_SERVICE_KEY = "patina_compose_service";

export interface MissedApp {
  readonly app: string;
  readonly service: string;
}

/** Returns each app once, sorted by name. The rows need the columns `app` and `meta`. */
export function appsMissedBy(rule: { has(name: string): boolean }, rows: readonly MachineRow[]): MissedApp[] {
  const serviceByApp = new Map<string, string>();
  for (const row of rows) {
    const [app, service] = [String(row["app"]), metaOf(row)[COMPOSE_SERVICE_KEY]];
    if (service !== undefined && rule.has(service) && !rule.has(app)) serviceByApp.set(app, service);
  }
  return [...serviceByApp].map(([app, service]) => ({ app, service })).sort((a, b) => (a.app < b.app ? -1 : 1));
}
