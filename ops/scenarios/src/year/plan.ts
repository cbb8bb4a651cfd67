/** Draws a year from its seed, before it starts: what operators do, which accidents meet them, and how many days lie between. */
import { must, Rng } from "@patina/base";
import type { Planned } from "../runner/plan.js";

export const OPERATIONS = [
  "upgrade",
  "deploy",
  "autoscale",
  "drain",
  "drain-region",
  "move",
  "change-schema",
  "revoke",
  "rotate-keys",
  "replace-routers",
  "undo",
  "roll-back",
  "restore",
  "renew",
] as const;

export const ACCIDENTS = [
  "crash",
  "freeze",
  "power-loss",
  "disk-loss",
  "cut-host",
  "cut-region",
  "routers-down",
  "store-down",
  "registrar-down",
] as const;

export type Operation = (typeof OPERATIONS)[number];
export type Accident = (typeof ACCIDENTS)[number];

export interface PlannedAccident extends Planned<Accident> {
  readonly seed: number;
}

export interface Episode {
  /** From 1 on, and the same in a part of the year. */
  readonly number: number;
  readonly day: number;
  readonly kind: Operation;
  readonly accidents: readonly PlannedAccident[];
  /** A worker is cut off during the days before. */
  readonly hasAbsence?: boolean;
  /** For the operation's choice of hosts and rows. */
  readonly seed: number;
}

/** The yearly certificates of an earlier release are renewed in their last two weeks. Until `green`, `status` has no reason to mention them. */
export const DAYS = { green: 345, renewal: 358, all: 360 } as const;
const DRAWN_OPERATIONS = 7;
const ACCIDENT_COUNTS = [0, 1, 1, 2, 2];
const ABSENCE_EVERY = 3;
const AFTER_MS_MAX = 2000;
const LASTS_MS = { from: 2000, to: 16_000 };

export function planYear(seed: number): Episode[] {
  const rng = new Rng(seed);
  const others = OPERATIONS.filter((name) => name !== "upgrade" && name !== "renew");
  const drawn = rng.shuffle(others).slice(0, DRAWN_OPERATIONS);
  const days = drawn.map(() => 2 + rng.below(DAYS.green - 2)).sort((a, b) => a - b);
  const dated = drawn.map((operation, at): [Operation, number] => [operation, must(days[at], "a day")]);
  if (rng.chance(0.5)) dated.unshift(["upgrade", 1]);
  dated.push(["renew", DAYS.renewal]);
  return dated.map(([operation, day], at) => {
    const accidents = operation === "renew" ? [] : drawAccidents(rng);
    return {
      number: at + 1,
      day,
      kind: operation,
      accidents,
      hasAbsence: at % ABSENCE_EVERY === ABSENCE_EVERY - 1,
      seed: rng.u32(),
    };
  });
}

/** Reaches each of the four checks in about three minutes. */
export function planShortYear(): Episode[] {
  const cut: PlannedAccident = { kind: "cut-host", afterMs: 0, lastsMs: 25_000, seed: 1 };
  const crash: PlannedAccident = { kind: "crash", afterMs: 500, lastsMs: 2000, seed: 1 };
  return [
    { number: 1, day: 30, kind: "revoke", accidents: [crash], seed: 1 },
    { number: 2, day: 90, kind: "deploy", accidents: [cut], seed: 1 },
    { number: 3, day: 150, kind: "undo", accidents: [], hasAbsence: true, seed: 1 },
    { number: 4, day: 200, kind: "restore", accidents: [], seed: 1 },
  ];
}

function drawAccidents(rng: Rng): PlannedAccident[] {
  // The kit ends all cuts at once, so an episode has at most one.
  const otherCut = rng.pick(["cut-host", "cut-region"]);
  const kinds = rng.shuffle(ACCIDENTS.filter((kind) => kind !== otherCut));
  return kinds.slice(0, rng.pick(ACCIDENT_COUNTS)).map((kind) => ({
    kind,
    afterMs: rng.below(AFTER_MS_MAX),
    lastsMs: Math.round(rng.between(LASTS_MS.from, LASTS_MS.to)),
    seed: rng.u32(),
  }));
}
