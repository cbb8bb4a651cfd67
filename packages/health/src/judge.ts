/** The one judge of a fleet's health. `patina status`, the web page and `patina_conditions` show its result, and have no rules of their own. */
import { CAUSE_TEXTS } from "@patina/endpoints";
import { byCause, rankOf } from "./causes.js";
import { conditionsOf } from "./conditions.js";
import { type Apps, type FleetFacts, GLOBAL } from "./facts.js";
import { agreeing, APPS, type Finding, findingOf } from "./finding.js";
import { type FindingName, kindOf, KINDS } from "./kinds.js";
import { count, someOf } from "./words.js";

const CAUSES_NAMED_MAX = 3;
const ORDER = new Map(Object.keys(KINDS).map((name, at) => [name, at]));

/** The hurt apps come first. Then follow their possible causes, the most severe first, each with its other effects. */
export function judgeFleet({ clusters, hurt }: FleetFacts): Finding[] {
  const isWhole = hurt?.uncounted.length === 0;
  const apps =
    hurt === undefined
      ? clusters.flatMap((it) => (it.hurt ? ofApps("hurt-apps", it.cluster, it.hurt, it.hurt.isWhole) : []))
      : [
          ...ofApps("down-apps", GLOBAL, hurt.down, isWhole),
          ...ofApps("degraded-apps", GLOBAL, hurt.degraded, isWhole),
        ];
  const uncounted = clusters.flatMap(({ cluster, hurt: own }) => {
    if (!(hurt?.uncounted.includes(cluster) ?? own?.isWhole === false)) return [];
    const detail = "More apps may be hurt there";
    return findingOf("uncounted-apps", cluster, {
      detail,
      text: `${cluster} has not counted all its apps, so more may be hurt`,
    });
  });
  const names = clusters.map(({ cluster }) => cluster);
  const causes = byCause([...clusters.flatMap(conditionsOf), ...uncounted], names);
  return [...apps, ...causes.sort((a, b) => rankOf(a) - rankOf(b) || placeOf(a) - placeOf(b))];
}

/** A lost region explains more than any single agent. */
function placeOf({ name, cluster, subject }: Finding): number {
  return name === "lost-region" && subject === cluster ? -1 : (ORDER.get(name) ?? ORDER.size);
}

function ofApps(name: FindingName, cluster: string, apps: Apps, isWhole: boolean): Finding[] {
  if (apps.count === 0) return [];
  const where = cluster === GLOBAL ? "" : ` in ${cluster}`;
  const what = `${count(apps.count, "app")} ${agreeing(kindOf(name)[1], apps.count)}${where}`;
  const causes = apps.causes.slice(0, CAUSES_NAMED_MAX).map(({ region, cause }) => `in ${region}, ${causeText(cause)}`);
  const detail = `${someOf(apps.names, apps.count)} (${causes.join("; ")})`;
  const [title, text] = isWhole ? [what, `${what}: ${detail}`] : [`At least ${what}`, `at least ${what}: ${detail}`];
  return [{ ...findingOf(name, cluster, { count: apps.count, title, detail, text }), subject: APPS }];
}

/** A region of a later release may know further causes. */
export function causeText(cause: string): string {
  return Object.hasOwn(CAUSE_TEXTS, cause) ? CAUSE_TEXTS[cause as keyof typeof CAUSE_TEXTS] : cause;
}
