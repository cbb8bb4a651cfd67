/** Finds the apps that a region's clients would lose if they were declared local, because only other regions serve them. */
import { printable } from "@patina/base";
import type { LocalApps } from "@patina/endpoints";

/** The most apps that the warning names for one region. The JSON of a dry run has all. */
const NAMED_MAX = 20;

export interface RegionApps {
  readonly apps: readonly { readonly app: string; readonly class: string }[];
  /** The apps that are already local there. */
  readonly local: LocalApps;
}

export interface Cutoff {
  readonly region: string;
  readonly apps: readonly string[];
}

export function findCutoffs(added: LocalApps, regions: ReadonlyMap<string, RegionApps>): Cutoff[] {
  const servedBy = ({ apps }: RegionApps): string[] =>
    apps.flatMap((it) => (it.class === "serving" && added.has(it.app) ? it.app : []));
  const servedAnywhere = [...new Set(regions.values().flatMap(servedBy))].sort();
  return [...regions].flatMap(([region, facts]) => {
    const servedHere = new Set(servedBy(facts));
    const apps = servedAnywhere.filter((app) => !servedHere.has(app) && !facts.local.has(app));
    return apps.length === 0 ? [] : { region, apps };
  });
}

export function cutoffText({ region, apps }: Cutoff): string {
  const more = apps.length > NAMED_MAX ? ` and ${apps.length - NAMED_MAX} more` : "";
  const names = printable(apps.slice(0, NAMED_MAX).join(", ")) + more;
  return `clients in ${region} will get no endpoints for ${names}, which only other regions serve`;
}
