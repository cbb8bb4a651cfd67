/**
 * Builds the finding `emptied-apps` of `patina status`. An app is "emptied" if it has just lost its last endpoint
 * because its rows changed, for example when a script deleted its machines. Patina cannot tell such a mistake from an
 * intended scale to zero, so the finding is only a note, and expires after 15 minutes.
 */
import type { ChangedMachines } from "@patina/endpoints";
import { shellWord } from "./advice.ts";
import type { AppPlace } from "./app-states.ts";
import { type EmptiedApp, type EmptiedApps, GLOBAL } from "./facts.ts";
import { APPS, type Finding, findingOf } from "./finding.ts";
import { noFailoverSentence } from "./local-app-findings.ts";
import { ago, count, duration, number, abbreviatedList } from "./words.ts";

export const EMPTIED_SHOWN_MS = 900_000;
const NAMED_MAX = 3;

/** A region's report that an app has lost its last endpoint there. */
export interface EmptiedIn extends Pick<AppPlace, "region" | "local"> {
  readonly emptied: EmptiedApp;
}

/**
 * Decides whether the regions' reports about one app leave any clients without endpoints. `places` has the app's regions
 * according to the index. An unhealthy app is left out, because it already has a warning.
 */
export function emptiedInFleet(reports: readonly EmptiedIn[], places: readonly AppPlace[]): EmptiedApp | undefined {
  const unhealthyIn = places.filter(({ cause }) => cause !== undefined).map(({ region }) => region);
  const join = (some: readonly EmptiedIn[]): EmptiedApp => some.map(({ emptied }) => emptied).reduce(joinEmptied);
  const local = reports.filter((it) => it.local === true && !unhealthyIn.includes(it.region));
  if (local.length > 0) return { ...join(local), localIn: local.map(({ region }) => region).sort() };
  // Ignore the index for the regions that have reported the app as emptied. The index may still list them as serving,
  // because it lags behind, and deliberately delays a mass withdrawal.
  const isServedElsewhere = places.some(
    (it) => it.class === "serving" && !reports.some(({ region }) => region === it.region),
  );
  return isServedElsewhere || unhealthyIn.length > 0 ? undefined : join(reports);
}

/** For example ` in iad` for a local app, and nothing for an app that was emptied everywhere. */
export function whereEmptied({ localIn }: Pick<EmptiedApp, "localIn">): string {
  return localIn === undefined ? "" : ` in ${abbreviatedList(localIn.slice(0, NAMED_MAX), localIn.length)}`;
}

/** Joins what two regions report about one app. */
function joinEmptied(a: EmptiedApp, b: EmptiedApp): EmptiedApp {
  return {
    app: a.app,
    agoMs: Math.min(a.agoMs, b.agoMs),
    deleted: a.deleted + b.deleted,
    stopped: a.stopped + b.stopped,
    addressChanged: a.addressChanged + b.addressChanged,
    inDemand: a.inDemand || b.inDemand,
  };
}

/**
 * Puts the likeliest accidents first: apps that clients have recently looked up (`inDemand`), and then those that lost
 * the most machines. An intended scale to zero usually stops the one machine of an app that nobody asks for.
 */
export function byUrgency(a: EmptiedApp, b: EmptiedApp): number {
  return (
    Number(b.inDemand) - Number(a.inDemand) ||
    b.deleted - a.deleted ||
    b.stopped + b.addressChanged - (a.stopped + a.addressChanged) ||
    a.agoMs - b.agoMs ||
    (a.app < b.app ? -1 : 1)
  );
}

/** `apps` must be sorted by urgency. */
export function summariseEmptied(apps: readonly EmptiedApp[]): Pick<EmptiedApps, "count" | "first"> {
  return { count: apps.length, first: apps.slice(0, NAMED_MAX) };
}

/** Describes what happened to an app's machines, for example `3 machines deleted and 1 machine stopped`. */
export function changedText({ deleted, stopped, addressChanged }: ChangedMachines): string {
  return [
    deleted > 0 && `${count(deleted, "machine")} deleted`,
    stopped > 0 && `${count(stopped, "machine")} stopped`,
    addressChanged > 0 && `${number(addressChanged)} ${addressChanged === 1 ? "address" : "addresses"} changed`,
  ]
    .filter(Boolean)
    .join(" and ");
}

/**
 * Builds one finding for all emptied apps. `cluster` is the global tier, or a region if no router could say whether the
 * apps run elsewhere.
 */
export function emptiedAppFindings(cluster: string, emptied: EmptiedApps | undefined): Finding[] {
  // `emptied.first` lists only the few most urgent of the `emptied.count` apps.
  const mostUrgent = emptied?.first[0];
  if (emptied === undefined || mostUrgent === undefined) return [];
  const whereInFleet = emptied.count === 1 ? whereEmptied(mostUrgent) : "";
  const where = cluster === GLOBAL ? whereInFleet : ` in ${cluster}`;
  const local = emptied.first.filter(({ localIn }) => localIn !== undefined).map(({ app }) => app);
  const { title, detail } = emptied.count === 1 ? describeOne(mostUrgent, where) : describeSeveral(emptied, where);
  const finding = findingOf("emptied-apps", cluster, {
    count: emptied.count,
    apps: emptied.first.map(({ app }) => app),
    title,
    detail,
    text: `${title}: ${detail}`,
    impact: `Lookups of ${emptied.count === 1 ? "this app" : "these apps"} return no endpoints${where}${noFailoverSentence({ count: local.length, names: local })}`,
    remedy: remedyText(cluster, emptied, mostUrgent),
  });
  return [{ ...finding, subject: APPS }];
}

function describeOne(app: EmptiedApp, where: string): Pick<Finding, "title" | "detail"> {
  return { title: `${app.app} lost its last endpoint${where}`, detail: `${changedText(app)} ${ago(app.agoMs)}` };
}

function describeSeveral(emptied: EmptiedApps, where: string): Pick<Finding, "title" | "detail"> {
  // `isWhole` is false if a region had more emptied apps or changes than it reports.
  const howMany = `${emptied.isWhole ? "" : "At least "}${count(emptied.count, "app")}`;
  const examples = emptied.first.map((it) => `${it.app}${whereEmptied(it)} (${changedText(it)} ${ago(it.agoMs)})`);
  return {
    title: `${howMany} lost their last endpoint${where} in the past ${duration(EMPTIED_SHOWN_MS)}`,
    detail: abbreviatedList(examples, emptied.count),
  };
}

function remedyText(cluster: string, emptied: EmptiedApps, mostUrgent: EmptiedApp): string {
  const explain = `If that was not intended, run \`${explainCommand(mostUrgent.app)}\``;
  if (emptied.count <= emptied.first.length) return explain;
  const listAll = cluster === GLOBAL ? "patina apps list --health emptied" : `patina timeline --region ${cluster}`;
  return `${explain}. To see the others, run \`${listAll}\``;
}

/** Names the regions that could not be checked for emptied apps. Undefined if every region was checked. */
export function uncheckedText(unchecked: EmptiedApps["unchecked"]): string | undefined {
  const [first] = unchecked;
  if (first === undefined) return undefined;
  const names = unchecked.slice(0, NAMED_MAX).map(({ region }) => region);
  const why = unchecked.length === 1 ? first.reason : `${first.region}: ${first.reason}`;
  return `Apps that have just lost their last endpoint may go unnoticed in ${abbreviatedList(names, unchecked.length)} (${why})`;
}

export function explainCommand(app: string): string {
  return `patina apps explain ${app.startsWith("-") ? "-- " : ""}${shellWord(app)}`;
}
