/** The one judge of a fleet's health. `patina status`, the web page and `patina_conditions` show its result, and have no rules of their own. */
import { CAUSE_TEXTS } from "@patina/endpoints";
import { byCause, rankOf } from "./causes.js";
import { conditionsOf } from "./conditions.js";
import { type Apps, type ClusterFacts, type FleetFacts, GLOBAL, type HurtApps } from "./facts.js";
import { agreeing, APPS, type Finding, findingOf } from "./finding.js";
import { type FindingName, kindOf, KINDS } from "./kinds.js";
import { ofRouterPlacement } from "./router-placement.js";
import { count, someOf } from "./words.js";

const CAUSES_NAMED_MAX = 3;
const ORDER = new Map(Object.keys(KINDS).map((name, at) => [name, at]));

/** The hurt apps come first. Then follow their possible causes, the most severe first, each with its other effects. */
export function judgeFleet({ clusters, hurt }: FleetFacts): Finding[] {
  const ofRegions = clusters.flatMap((it) =>
    it.hurt ? ofApps("hurt-apps", it.cluster, it.hurt, it.hurt.isWhole) : [],
  );
  const apps = hurt === undefined ? ofRegions : ofFleet(hurt, clusters);
  const uncounted = clusters.flatMap(({ cluster, hurt: own }) => {
    if (!(hurt?.uncounted.includes(cluster) ?? own?.isWhole === false)) return [];
    const detail = "More apps may be hurt there";
    return findingOf("uncounted-apps", cluster, {
      detail,
      text: `${cluster} has not counted all its apps, so more may be hurt`,
    });
  });
  const names = clusters.map(({ cluster }) => cluster);
  const causes = byCause([...clusters.flatMap(conditionsOf), ...uncounted, ...ofRouterPlacement(clusters)], names);
  return [...apps, ...causes.sort((a, b) => rankOf(a) - rankOf(b) || placeOf(a) - placeOf(b))];
}

/** A lost region explains more than any single agent. */
function placeOf({ name, cluster, subject }: Finding): number {
  return name === "lost-region" && subject === cluster ? -1 : (ORDER.get(name) ?? ORDER.size);
}

function ofFleet({ down, degraded, uncounted }: HurtApps, clusters: readonly ClusterFacts[]): Finding[] {
  const isWhole = uncounted.length === 0;
  // A region that answers the observer and not the routers may still serve its apps.
  const isOnlyCutOff = ({ region, cause }: Apps["causes"][number]): boolean =>
    cause === "region-lost" &&
    clusters.some(
      (it) => it.cluster === region && it.isAllAsked === true && it.agents.some(({ state }) => state === "running"),
    );
  return [
    ...ofApps("down-apps", GLOBAL, down, isWhole, down.causes.every(isOnlyCutOff) ? "may be down" : undefined),
    // An uncounted region may not serve them either.
    ...ofApps("degraded-apps", GLOBAL, degraded, isWhole, isWhole ? undefined : "is down in one region or more"),
  ];
}

function ofApps(
  name: FindingName,
  cluster: string,
  apps: Apps,
  isWhole: boolean,
  predicate = kindOf(name)[1],
): Finding[] {
  if (apps.count === 0) return [];
  const where = cluster === GLOBAL ? "" : ` in ${cluster}`;
  const what = `${count(apps.count, "app")} ${agreeing(predicate, apps.count)}${where}`;
  const causes = apps.causes.slice(0, CAUSES_NAMED_MAX).map(({ region, cause }) => `in ${region}, ${causeText(cause)}`);
  const detail = `${someOf(apps.names, apps.count)} (${causes.join("; ")})`;
  const [title, text] = isWhole ? [what, `${what}: ${detail}`] : [`At least ${what}`, `at least ${what}: ${detail}`];
  return [{ ...findingOf(name, cluster, { count: apps.count, title, detail, text }), subject: APPS }];
}

/** A region of a later release may know further causes. */
export function causeText(cause: string): string {
  return Object.hasOwn(CAUSE_TEXTS, cause) ? CAUSE_TEXTS[cause as keyof typeof CAUSE_TEXTS] : cause;
}
