/**
 * Reports an app while it is breaking, before its last machine fails. An app is _impaired_ in a region if any of its
 * machines there is failing or unreachable, and _mostly failing_ if at least half of them are failing. Each region is
 * judged separately, because its callers go to its remaining machines, however many are healthy elsewhere.
 */
import { type AppHealth, isOnlyStarting } from "@patina/endpoints";
import { explainCommand } from "./emptied.ts";
import type { ImpairedApp, MostlyFailingApps } from "./facts.ts";
import { APPS, conjugateForCount, type Finding, findingOf } from "./finding.ts";
import { kindOf } from "./kinds.ts";
import { abbreviatedList, count, number } from "./words.ts";

/** The most impaired apps that a region lists. */
export const IMPAIRED_APPS_MAX = 2000;
const NAMED_MAX = 3;

const totalOf = ({ passing, failing, silent }: AppHealth): number => passing + failing + silent;

export function isMostlyFailing(machines: AppHealth): boolean {
  return machines.failing > 0 && 2 * machines.failing >= totalOf(machines);
}

/** An app without any healthy machine has a warning instead of the note, unless all its machines are starting. */
export function needsFailingNote(app: ImpairedApp): boolean {
  const { passing, silent } = app.machines;
  return (passing > 0 || (silent === 0 && isOnlyStarting(app))) && isMostlyFailing(app.machines);
}

/** For example, `1 of 3 healthy`. */
export function healthyText(machines: AppHealth): string {
  return `${number(machines.passing)} of ${number(totalOf(machines))} healthy`;
}

/** For example, `starting on iad-1`, or `failing on iad-1, iad-2; web-1: the container exited with status 1`. */
export function failingText({ machines, workers, workerCount, example }: ImpairedApp): string {
  const status = example?.status ?? "failing";
  const where =
    workerCount === 0
      ? `${number(machines.failing)} ${status}`
      : `${status} on ${abbreviatedList(workers, workerCount)}`;
  return status === "failing" && example?.cause !== undefined ? `${where}; ${example.name}: ${example.cause}` : where;
}

/** Summarises the regions' lists of impaired apps. An app that fails in several regions is shown with its worst. */
export function summariseMostlyFailing(
  lists: Iterable<readonly [region: string, impaired: readonly ImpairedApp[] | undefined]>,
): MostlyFailingApps {
  const healthyShare = ({ machines }: ImpairedApp): number => machines.passing / totalOf(machines);
  // A start is routine, so it must not hide a failure.
  const byUrgency = (a: ImpairedApp, b: ImpairedApp): number =>
    Number(isOnlyStarting(a)) - Number(isOnlyStarting(b)) || healthyShare(a) - healthyShare(b);
  const worstByApp = new Map<string, MostlyFailingApps["first"][number]>();
  let isWhole = true;
  for (const [region, impaired = []] of lists) {
    const noted = impaired.filter(needsFailingNote);
    if (noted.length >= IMPAIRED_APPS_MAX) isWhole = false;
    for (const entry of noted) {
      const worst = worstByApp.get(entry.app);
      if (worst === undefined || byUrgency(entry, worst) < 0) worstByApp.set(entry.app, { region, ...entry });
    }
  }
  const worstFirst = [...worstByApp.values()].sort((a, b) => byUrgency(a, b) || (a.app < b.app ? -1 : 1));
  return { count: worstFirst.length, first: worstFirst.slice(0, NAMED_MAX), isWhole };
}

export function mostlyFailingFindings(cluster: string, apps: MostlyFailingApps | undefined): Finding[] {
  const worst = apps?.first[0];
  if (apps === undefined || worst === undefined) return [];
  const { title } = kindOf("mostly-failing-apps");
  const predicate = isOnlyStarting(worst) ? title.replace("failing", "starting") : title;
  const headline = `${count(apps.count, "app")} ${conjugateForCount(predicate, apps.count)}`;
  const named = apps.first.map((it) => `${it.app} (${healthyText(it.machines)} in ${it.region}, ${failingText(it)})`);
  const detail = abbreviatedList(named, apps.count);
  const finding = findingOf("mostly-failing-apps", cluster, {
    count: apps.count,
    apps: apps.first.map(({ app }) => app),
    title: apps.isWhole ? headline : `At least ${headline}`,
    detail,
    text: `${apps.isWhole ? "" : "at least "}${headline}: ${detail}`,
    ...(isOnlyStarting(worst) && { impact: "Starting machines get traffic as soon as their checks pass" }),
    remedy: `For details, run \`${explainCommand(worst.app)}\``,
  });
  return [{ ...finding, subject: APPS }];
}
