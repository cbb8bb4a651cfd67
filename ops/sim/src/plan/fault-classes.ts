/**
 * The classes of faults, each enabled for a seed on its own. Classes that change the expected outcome or hide others are rarer.
 */
import type { Rng } from "@patina/base";

const ODDS = {
  loss: 0.4,
  duplication: 0.4,
  reordering: 0.4,
  delay: 0.3,
  "asymmetric-delay": 0.3,
  clog: 0.3,
  partition: 0.4,
  "long-partition": 0.1,
  "stream-reset": 0.4,
  "slow-reader": 0.3,
  crash: 0.4,
  "mass-restart": 0.15,
  "rolling-restart": 0.15,
  leave: 0.2,
  "minority-lost": 0.15,
  "old-disk": 0.15,
  twin: 0.1,
  "full-disk": 0.15,
  stall: 0.4,
  "long-stall": 0.1,
  "clock-offset": 0.3,
  "clock-drift": 0.2,
  "clock-step": 0.2,
  "clock-freeze": 0.2,
  stranger: 0.3,
  "other-protocol": 0.15,
  poison: 0.1,
  "schema-change": 0.3,
  eviction: 0.25,
  "no-broadcast": 0.2,
} as const;

/** Drawn after everything else, so that older seeds keep their meaning. */
const LATEST = "lost-disk";
const LATEST_ODDS = 0.15;

/** Drawn with a generator of its own: a quiet time in which deletions are forgotten, and then a lost or restored disk. */
export const AFTER_QUIET = "after-quiet";
const AFTER_QUIET_ODDS = 0.15;

export type FaultClass = keyof typeof ODDS | typeof LATEST | typeof AFTER_QUIET;

const FAULT_CLASSES = Object.keys(ODDS) as readonly (keyof typeof ODDS)[];

/** Share of seeds without faults, to which the strictest rules apply. */
const QUIET = 0.03;

export function drawClasses(rng: Rng): FaultClass[] {
  const drawn = FAULT_CLASSES.filter((name) => rng.chance(ODDS[name]));
  return rng.chance(QUIET) ? [] : drawn;
}

/** Adds the latest class to some plans, but never to a plan without faults. */
export function withLatest(rng: Rng, classes: readonly FaultClass[]): readonly FaultClass[] {
  return rng.chance(LATEST_ODDS) && classes.length > 0 ? [...classes, LATEST] : classes;
}

export function withQuiet(rng: Rng, classes: readonly FaultClass[]): readonly FaultClass[] {
  const isHeldUp = isOn(classes, "minority-lost"); // Deletions are not forgotten while a member is missing.
  return rng.chance(AFTER_QUIET_ODDS) && classes.length > 0 && !isHeldUp ? [...classes, AFTER_QUIET] : classes;
}

export function isOn(classes: readonly FaultClass[], name: FaultClass): boolean {
  return classes.includes(name);
}
