/** Keeps `patina apps local add db` from protecting nothing, if the Compose service `db` is the app `shop-db`. */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { appsMissedBy, COMPOSE_SERVICE_KEY, LocalApps, type MissedApp } from "@patina/endpoints";
import { missedAppsText } from "@patina/health";
import { type Fleet, mapLimited } from "@patina/operator";
import { wellConnectedAgent } from "../../steps/draining.ts";

const COMPOSE_ROWS = `SELECT app, min(meta) FROM machines WHERE instr(meta, ?) > 0 GROUP BY app`;

/** Throws `bad-request` with the right names. */
export async function assertNoComposeAppMissed(fleet: Fleet, patterns: readonly string[]): Promise<void> {
  // A region that cannot be asked, or whose table has no `meta`, must not keep the rule from the others. The change
  // itself reports an unreachable region, and that region's workers report a missed app once they have the rule.
  const byRegion = await mapLimited(Object.keys(fleet.regions), async (region) =>
    missedIn(fleet, region, patterns).catch(() => []),
  );
  const missed = [...new Map(byRegion.flat().map((it) => [it.app, it])).values()];
  if (missed.length === 0) return;
  const { mistake, remedy } = missedAppsText(missed, patterns);
  throw new AppError("bad-request", `nothing was changed, because ${mistake}`, { hint: `${remedy}.` });
}

async function missedIn(fleet: Fleet, region: string, patterns: readonly string[]): Promise<MissedApp[]> {
  const agent = await wellConnectedAgent(fleet, region);
  const [declared, found] = await Promise.all([
    agent.call(API.getLocalApps),
    agent.query([COMPOSE_ROWS, [COMPOSE_SERVICE_KEY]]),
  ]);
  const rows = found.rows.map(([app, meta]) => ({ app, meta }));
  const [added, after] = [new LocalApps(patterns), new LocalApps([...declared.patterns, ...patterns])];
  // An earlier pattern's mistake has its finding, and must not block an unrelated pattern.
  return appsMissedBy(after, rows).filter(({ service }) => added.has(service));
}
