/** Draws a year from its seed, before it starts: what operators do, which accidents meet them, and how many days lie between. */
import { must, Rng } from "@patina/base";
import { LAST_RELEASE, type Release } from "@patina/testkit";
import type { Planned } from "../runner/plan.ts";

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

/** An episode has at most one of these. Two would leave a region without a majority, of which the guarantees say little. */
const OF_NETWORK = ["cut-host", "cut-region", "drop-all", "drop-mtu", "drop-tcp", "drop-udp"] as const;
/** An upgrade meets only these. */
const PLAIN = [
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
/**
 * These overlap no operation. A region needs a day to notice changed bytes, and a restore before then is a loss that the operator has to
 * choose. The others need the days in which a region removes hosts, and forgets deletions.
 */
const ONLY_LASTING = ["store-damage", "scale-in", "reused-name", "old-disk", "router-behind"] as const;
/** Days pass while these last. Years take them in turn, so that any three seeds in a row have them all. */
export const LASTING = [
  "cut-host",
  "scale-in",
  "drop-mtu",
  "wrong-clock",
  "store-damage",
  "reused-name",
  "drop-all",
  "full-disk",
  "old-disk",
  "resolver-down",
  "drop-tcp",
  "router-behind",
  "clone",
  "drop-udp",
] as const;

export type Operation = (typeof OPERATIONS)[number];
export type Accident = (typeof PLAIN | typeof LASTING)[number];

export const ACCIDENTS: readonly Accident[] = [...new Set([...PLAIN, ...LASTING])];

export interface PlannedAccident extends Planned<Accident> {
  readonly seed: number;
}

export interface Episode {
  /** From 1 on, and the same in a part of the year. */
  readonly number: number;
  readonly day: number;
  readonly kind: Operation;
  readonly accidents: readonly PlannedAccident[];
  /** Begins before the days since the last episode, and ends `lastsMs` after them. */
  readonly lasting?: PlannedAccident;
  /** The release that an upgrade begins on. */
  readonly from?: Release;
  /** For the operation's choice of hosts and rows. */
  readonly seed: number;
}

/** Drawn operations end before `green`. Until then, `status` has no reason to mention a credential that lasts a year. */
export const DAYS = { green: 345, renewal: 358, all: 360 } as const;
const DRAWN_OPERATIONS = 6;
const ACCIDENT_COUNTS = [0, 1, 1, 2, 2];
/** Years take these in turn, too. */
const BEGINNINGS = [undefined, LAST_RELEASE];
const LASTING_PER_YEAR = 5;
/** A third of this outlasts the three days after which a removed worker's rows are deleted. */
const DAYS_BETWEEN_MIN = 12;
/** Outlasts the recovery from the last jump, so that only the accident excuses anything in the end. */
const AFTER_DAYS_MS = 11_000;
const BESIDE_OPERATIONS = ACCIDENTS.filter((kind) => !ONLY_LASTING.some((it) => it === kind));
const AFTER_MS_MAX = 2000;
const LASTS_MS = { from: 2000, to: 16_000 };

export function planYear(seed: number): Episode[] {
  const rng = new Rng(seed);
  const others = OPERATIONS.filter((name) => name !== "upgrade" && name !== "renew");
  const drawn = rng.shuffle(others).slice(0, DRAWN_OPERATIONS);
  const free = DAYS.green - 1 - DAYS_BETWEEN_MIN * drawn.length;
  const days = drawn.map(() => rng.below(free)).sort((a, b) => a - b);
  const withLasting = rng.shuffle(drawn).slice(0, LASTING_PER_YEAR);
  const episodes = drawn.map((kind, at): Omit<Episode, "number"> => {
    const day = 1 + DAYS_BETWEEN_MIN * (at + 1) + must(days[at], "a day");
    const turn = withLasting.indexOf(kind);
    const lasting = turn < 0 ? {} : { lasting: lastingOf(inTurn(LASTING, seed * LASTING_PER_YEAR + turn), rng.u32()) };
    return { day, kind, accidents: drawAccidents(rng, BESIDE_OPERATIONS), ...lasting, seed: rng.u32() };
  });
  const from = inTurn(BEGINNINGS, seed);
  if (from !== undefined)
    episodes.unshift({ day: 1, kind: "upgrade", from, accidents: drawAccidents(rng, PLAIN), seed: rng.u32() });
  episodes.push({ day: DAYS.renewal, kind: "renew", accidents: [], seed: rng.u32() });
  return episodes.map((episode, at) => ({ number: at + 1, ...episode }));
}

/** Reaches each check in a few minutes. */
export function planShortYear(): Episode[] {
  const cut: PlannedAccident = { kind: "cut-host", afterMs: 0, lastsMs: 25_000, seed: 1 };
  const crash: PlannedAccident = { kind: "crash", afterMs: 500, lastsMs: 2000, seed: 1 };
  return [
    { number: 1, day: 30, kind: "revoke", accidents: [crash], seed: 1 },
    { number: 2, day: 90, kind: "deploy", accidents: [cut], seed: 1 },
    { number: 3, day: 150, kind: "undo", accidents: [], lasting: lastingOf("cut-host", 1), seed: 1 },
    { number: 4, day: 200, kind: "restore", accidents: [], seed: 1 },
  ];
}

function inTurn<T>(all: readonly T[], turn: number): T {
  return all.at(turn % all.length) as T;
}

function lastingOf(kind: Accident, seed: number): PlannedAccident {
  return { kind, afterMs: 0, lastsMs: AFTER_DAYS_MS, seed };
}

function drawAccidents(rng: Rng, among: readonly Accident[]): PlannedAccident[] {
  const isOfNetwork = (kind: Accident): boolean => OF_NETWORK.some((it) => it === kind);
  const shuffled = rng.shuffle(among);
  const kinds = shuffled.filter((kind) => !isOfNetwork(kind) || kind === shuffled.find(isOfNetwork));
  return kinds.slice(0, rng.pick(ACCIDENT_COUNTS)).map((kind) => ({
    kind,
    afterMs: rng.below(AFTER_MS_MAX),
    lastsMs: Math.round(rng.between(LASTS_MS.from, LASTS_MS.to)),
    seed: rng.u32(),
  }));
}
