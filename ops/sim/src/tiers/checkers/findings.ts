/** Collects the broken rules of a run, each with its letter, and the rare paths that the run took. */

/** To watch another path, add its name here and report it where it happens. */
export const TIER_PATHS = [
  "a publisher took over",
  "two publishers published at once",
  "an audit found a row missing",
  "an audit found a ghost",
  "an audit read only some parts",
  "a publisher kept no summary",
  "the brake held withdrawals",
  "an operator confirmed withdrawals",
  "a publisher was told of a doubt",
  "a flap was waited out",
  "a row was put into quarantine",
  "the last good state of a row stayed in service",
  "the door refused: region-foreign",
  "the door refused: too-many",
  "a region that may lack rows of the map was asked",
  "an app was found in a region itself",
  "an app was found in the index alone",
  "an app was found in a kept answer",
  "an app was absent",
  "nobody could say where an app is",
  "a route was denied by its region",
  "a router alone found an app",
  "a worker answered from its view",
  "a worker answered as last known",
  "a stale worker took its region from a router",
  "a stale router found a region that its index lacks",
  "an app was found while all whom publishers publish to were down",
  "the tier came back with nothing and was filled by its regions",
  "an app was handed over to another region",
  "a machine moved to another region",
  "a change came late to a publisher",
  "an app with a name that cannot be published was left out",
] as const;

export type TierPath = (typeof TIER_PATHS)[number];

/** Only the first findings are kept, since the others usually follow from them. */
const FINDINGS_MAX = 20;

export class TierFindings {
  readonly problems: string[] = [];
  readonly paths = new Set<TierPath>();

  violated(rule: string, what: string): void {
    if (this.problems.length < FINDINGS_MAX) this.problems.push(`${rule}: ${what}`);
  }

  tookPath(path: string): void {
    if (TIER_PATHS.includes(path as TierPath)) this.paths.add(path as TierPath);
  }
}
