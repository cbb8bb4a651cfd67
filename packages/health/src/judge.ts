/**
 * Turns the facts gathered about a fleet into a sorted list of findings: unhealthy apps (`hurt` in the facts), and the
 * problems, warnings and notes of each cluster. `patina status`, the dashboard and the metric `patina_conditions` all
 * show this result, and have no rules of their own.
 */
import { type Cause, CAUSE_TEXTS } from "@patina/endpoints";
import { byCause, rankOf } from "./causes.js";
import { conditionsOf } from "./conditions.js";
import { explainCommand, ofEmptied } from "./emptied.js";
import { type Apps, type ClusterFacts, type FleetFacts, GLOBAL, type UnhealthyApps } from "./facts.js";
import { agreeing, APPS, type Finding, findingOf } from "./finding.js";
import { type FindingName, kindOf, KINDS } from "./kinds.js";
import { ofRouterPlacement } from "./router-placement.js";
import { count, someOf } from "./words.js";

const CAUSES_NAMED_MAX = 3;
/**
 * With these causes, Patina cannot tell whether the machines are running, so lookups still return them if the app has
 * no others.
 */
const FAILING_OPEN: readonly string[] = ["worker-down", "registrar-down", "region-lost"] satisfies Cause[];
const ORDER = new Map(Object.keys(KINDS).map((name, at) => [name, at]));

/**
 * Returns all findings. Unhealthy apps come first, followed by their possible causes in order of severity, each with
 * its other effects nested under it.
 */
export function judgeFleet({ clusters, hurt }: FleetFacts): Finding[] {
  // The fleet-wide summary of unhealthy apps is preferred. Without it, each region's own list is reported.
  const regionalAppFindings = clusters.flatMap((it) =>
    it.hurt ? appFindings("hurt-apps", it.cluster, it.hurt, it.hurt.isWhole) : [],
  );
  const apps = hurt === undefined ? regionalAppFindings : fleetAppFindings(hurt, clusters);
  const emptied = [...ofEmptied(GLOBAL, hurt?.emptied), ...clusters.flatMap((it) => ofEmptied(it.cluster, it.emptied))];
  const uncounted = clusters.flatMap(({ cluster, hurt: regionalList }) => {
    // The fleet-wide summary names the regions with incomplete counts. Without it, the region's own list says so.
    const isUncounted = hurt?.uncounted.includes(cluster) ?? regionalList?.isWhole === false;
    if (!isUncounted) return [];
    const detail = "More apps may be unhealthy there";
    return findingOf("uncounted-apps", cluster, {
      detail,
      text: `${cluster} has not counted all its apps, so more of them may be unhealthy`,
    });
  });
  const names = clusters.map(({ cluster }) => cluster);
  const causes = byCause([...clusters.flatMap(conditionsOf), ...uncounted, ...ofRouterPlacement(clusters)], names);
  causes.sort((a, b) => rankOf(a) - rankOf(b) || sortOrderOf(a) - sortOrderOf(b));
  // A platform that scales apps to zero always has apps that have just lost their last endpoint. They must not push a
  // problem off the first screen.
  const problems = causes.filter(({ severity }) => severity === "problem");
  return [...apps, ...problems, ...emptied, ...causes.slice(problems.length)];
}

/**
 * The order among findings of equal severity. A lost region comes first, because it explains more than any single
 * agent's finding.
 */
function sortOrderOf({ name, cluster, subject }: Finding): number {
  return name === "lost-region" && subject === cluster ? -1 : (ORDER.get(name) ?? ORDER.size);
}

function fleetAppFindings({ down, degraded, uncounted }: UnhealthyApps, clusters: readonly ClusterFacts[]): Finding[] {
  const isWhole = uncounted.length === 0;
  // A region that the routers have lost may still be serving its apps. That is likely if the observer has contacted the
  // region's agents itself (`isAllAsked`), and found one running.
  const isOnlyCutOff = ({ region, cause }: Apps["causes"][number]): boolean =>
    cause === "region-lost" &&
    clusters.some(
      (it) => it.cluster === region && it.isAllAsked === true && it.agents.some(({ state }) => state === "running"),
    );
  return [
    ...appFindings("down-apps", GLOBAL, down, isWhole, down.causes.every(isOnlyCutOff) ? "may be down" : undefined),
    // If a region has not counted its apps, do not claim that other regions serve these: they may be unhealthy there
    // too.
    ...appFindings("degraded-apps", GLOBAL, degraded, isWhole, isWhole ? undefined : "is down in one region or more"),
  ];
}

/**
 * Builds one finding for a group of unhealthy apps, or none if the group is empty. `isWhole` is false if the count may
 * be too low. `predicate` completes "1 app …", and defaults to the title of the finding's kind.
 */
function appFindings(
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
  const list = `patina apps list --health ${name === "down-apps" ? "down" : "unhealthy"}`;
  const others = cluster === GLOBAL && apps.count > apps.names.length ? `. To see the others, run \`${list}\`` : "";
  const remedy = `For details, run \`${explainCommand(apps.names[0] ?? "")}\`${others}`;
  const particulars = { count: apps.count, apps: apps.names, title, detail, text, remedy };
  const impact = name === "down-apps" ? impactOfDown(apps) : undefined;
  return [{ ...findingOf(name, cluster, { ...particulars, ...(impact !== undefined && { impact }) }), subject: APPS }];
}

/**
 * Says how down apps affect traffic, or returns undefined for mixed causes. Each app is counted under only one of its
 * machines' causes, so lookups may still return other, unreachable machines. The text therefore says "no healthy
 * endpoints" rather than "none".
 */
function impactOfDown({ causes }: Apps): string | undefined {
  const failsOpen = causes.map(({ cause }) => FAILING_OPEN.includes(cause));
  if (failsOpen.every(Boolean))
    return "Traffic may be affected: lookups return the last known endpoints, which may still be running";
  return failsOpen.includes(true) ? undefined : "Traffic is affected: lookups return no healthy endpoints";
}

/** Describes a cause in words. An unknown cause, from a region of a later release, is shown as it is. */
export function causeText(cause: string): string {
  return Object.hasOwn(CAUSE_TEXTS, cause) ? CAUSE_TEXTS[cause as keyof typeof CAUSE_TEXTS] : cause;
}
