/**
 * Builds the findings (entries of `patina status`) about unhealthy apps, for `judgeFleet`. One finding covers all apps
 * in the same state, for example "2 apps are down: blog, shop (in iad, …)".
 *
 * A fleet-wide summary distinguishes apps that are down everywhere from degraded ones, which another region still
 * serves. Without that summary, each region's own list of unhealthy apps is reported.
 * The summary and a region's list each arrive in a field named `hurt`.
 */
import { type Cause, CAUSE_TEXTS, type ExampleMachine, statusText } from "@patina/endpoints";
import { explainCommand } from "./emptied.ts";
import { type Apps, type ClusterFacts, type FleetFacts, GLOBAL, type UnhealthyApps } from "./facts.ts";
import { conjugateForCount, APPS, type Finding, findingOf } from "./finding.ts";
import { type FindingName, kindOf } from "./kinds.ts";
import { noFailoverSentence } from "./local-app-findings.ts";
import { count, abbreviatedList } from "./words.ts";

const CAUSES_NAMED_MAX = 3;
/**
 * With these causes, Patina cannot tell whether the machines are running, so lookups still return them if the app has
 * no others.
 */
const FAILING_OPEN: readonly string[] = ["worker-down", "registrar-down", "region-lost"] satisfies Cause[];

/** The apps that one finding covers. */
interface AppGroup {
  readonly cluster: string;
  readonly apps: Apps;
  /** False if the count may be too low. */
  readonly isComplete: boolean;
  /** Completes "1 app …". */
  readonly predicate: string;
}

export function unhealthyAppFindings({ clusters, hurt: fleetSummary }: FleetFacts): Finding[] {
  if (fleetSummary !== undefined) return fleetWideFindings(fleetSummary, clusters);
  const predicate = kindOf("hurt-apps").title;
  return clusters.flatMap(({ cluster, hurt: apps }) =>
    apps ? groupFindings("hurt-apps", { cluster, apps, isComplete: apps.isWhole, predicate }) : [],
  );
}

function fleetWideFindings(summary: UnhealthyApps, clusters: readonly ClusterFacts[]): Finding[] {
  const { down, degraded, uncounted: uncountedRegions } = summary;
  const isComplete = uncountedRegions.length === 0;
  // A region that the routers have lost, but that was seen running, is probably still serving its apps.
  const mayBeServed = down.causes.every((it) => it.cause === "region-lost" && wasSeenRunning(it.region, clusters));
  const downPredicate = mayBeServed ? "may be down" : kindOf("down-apps").title;
  // If a region has not counted its apps, do not claim that other regions serve these: they may be unhealthy there too.
  const degradedPredicate = isComplete ? kindOf("degraded-apps").title : "is down in one region or more";
  return [
    ...groupFindings("down-apps", { cluster: GLOBAL, apps: down, isComplete, predicate: downPredicate }),
    ...groupFindings("degraded-apps", { cluster: GLOBAL, apps: degraded, isComplete, predicate: degradedPredicate }),
  ];
}

/** Whether the region's agents were contacted directly, and one of them was running. */
function wasSeenRunning(region: string, clusters: readonly ClusterFacts[]): boolean {
  return clusters.some(({ cluster, isAllAsked, agents }) => {
    if (cluster !== region || isAllAsked !== true) return false;
    return agents.some(({ state }) => state === "running");
  });
}

/** Builds one finding for the group, or none if the group is empty. */
function groupFindings(name: FindingName, { cluster, apps, isComplete, predicate }: AppGroup): Finding[] {
  if (apps.count === 0) return [];
  const where = cluster === GLOBAL ? "" : ` in ${cluster}`;
  const headline = `${count(apps.count, "app")} ${conjugateForCount(predicate, apps.count)}${where}`;
  const detail = `${abbreviatedList(apps.names, apps.count)} (${causeTexts(apps).join("; ")})`;
  const finding = findingOf(name, cluster, {
    count: apps.count,
    apps: apps.names,
    title: isComplete ? headline : `At least ${headline}`,
    detail,
    text: isComplete ? `${headline}: ${detail}` : `at least ${headline}: ${detail}`,
    remedy: remedyText(name, cluster, apps),
  });
  const impact = specificImpact(name, apps, isComplete) ?? finding.impact;
  return [{ ...finding, subject: APPS, impact: impact + noFailoverSentence(apps.local) }];
}

/** Each cause gets one text first, so that the examples of one cause cannot crowd out another cause. */
function causeTexts({ count: appCount, causes, examples = [] }: Apps): string[] {
  const textsByCause = causes.map(({ region, cause }) => {
    const own = cause === "failed-check" ? examples.filter((it) => it.region === region) : [];
    const texts = own.map((it) => {
      const needsApp = appCount > 1 && !it.name.includes(it.app);
      return causeText(cause, needsApp ? { ...it, name: `${it.app}'s ${it.name}` } : it);
    });
    return (texts.length === 0 ? [causeText(cause)] : texts).map((text) => `in ${region}, ${text}`);
  });
  const firstTexts = textsByCause.flatMap((texts) => texts.slice(0, 1));
  return [...firstTexts, ...textsByCause.flatMap((texts) => texts.slice(1))].slice(0, CAUSES_NAMED_MAX);
}

/** Whether a finding of `unhealthyAppFindings` already reports the region's apps whose machines are all failing. */
export function reportsFailingApps({ clusters, hurt: fleetSummary }: FleetFacts, region: string): boolean {
  const groups = fleetSummary ? [fleetSummary.down, fleetSummary.degraded] : clusters.flatMap(({ hurt }) => hurt ?? []);
  return groups.some(({ causes }) => causes.some((it) => it.region === region && it.cause === "failed-check"));
}

function specificImpact(name: FindingName, apps: Apps, isComplete: boolean): string | undefined {
  if (name === "down-apps") return impactOfDown(apps);
  if (name === "degraded-apps" && !isComplete)
    return "Requests are likely to fail, unless another region serves the app";
  return undefined;
}

function remedyText(name: FindingName, cluster: string, apps: Apps): string {
  const explainFirst = `For details, run \`${explainCommand(apps.names[0] ?? "")}\``;
  const hasUnnamedApps = apps.count > apps.names.length;
  if (cluster !== GLOBAL || !hasUnnamedApps) return explainFirst;
  const listCommand = `patina apps list --health ${name === "down-apps" ? "down" : "unhealthy"}`;
  return `${explainFirst}. To see the others, run \`${listCommand}\``;
}

/**
 * Says how down apps affect traffic. For some causes, such as an unreachable worker, lookups still return the machines
 * (they "fail open"). With a mix of both kinds of cause, this returns undefined, and the finding keeps its default text.
 *
 * The text never claims "no endpoints", because an app is counted under only one of its causes, and may have another
 * that fails open.
 */
function impactOfDown({ causes }: Apps): string | undefined {
  const failsOpen = causes.map(({ cause }) => FAILING_OPEN.includes(cause));
  // Only an agent that has cached a lost region's endpoints can return them.
  const verb = causes.some(({ cause }) => cause === "region-lost") ? "return at most" : "return";
  if (failsOpen.every(Boolean))
    return `Traffic may be affected: lookups ${verb} the last known endpoints, which may still be running`;
  return failsOpen.includes(true) ? undefined : "Traffic is affected: lookups return no healthy endpoints";
}

/**
 * Describes a cause in words, such as "web-1 on iad-2 is failing: the container exited with status 1". An unknown cause,
 * from a region of a later release, is shown as it is.
 */
export function causeText(cause: string, example?: ExampleMachine): string {
  if (cause === "failed-check" && example !== undefined) {
    const { name, worker } = example;
    const where = worker === undefined || name.startsWith(`${worker}/`) ? "" : ` on ${worker}`;
    return `${name}${where} is ${statusText(example)}`;
  }
  return Object.hasOwn(CAUSE_TEXTS, cause) ? CAUSE_TEXTS[cause as keyof typeof CAUSE_TEXTS] : cause;
}
