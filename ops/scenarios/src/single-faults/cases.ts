/** The cases of the table: whom each fault hits, how long it is held, and what the verdict expects of it. */

export const GLOBAL = "global";
/** The regions that run the app. Callers in `FAR_CALLERS` have no machine of their own, and are nearest to the first. */
export const [NEAR, OTHER] = ["iad", "fra"] as const;
export const FAR_CALLERS = "syd";
/**
 * The hosts that have the faults in the fleets of First steps. The proxy host runs no machine of the app, so a frozen list leaves its
 * clients with nothing. The app host runs a machine, and is the proxy host's second resolver.
 */
export const [PROXY_HOST, APP_HOST] = [`${NEAR}-1`, `${NEAR}-2`] as const;

/** Clients should recover from any single fault within this time. */
export const GOAL_SECONDS = 15;

/**
 * `worker` is an ordinary worker of `OTHER`, and `near-worker` one of `NEAR`. `coordinator` is that of `NEAR`, so that far callers depend
 * on it. `router` is the one that the far callers use. `proxy` is `PROXY_HOST`, and `app` is `APP_HOST`.
 */
export type Target = "worker" | "near-worker" | "coordinator" | "router" | "proxy" | "app";

/** A fault lasts for at least `minMs`. It ends once every client has been right for `quietMs`, or else after `maxMs`. */
export interface Hold {
  readonly minMs: number;
  readonly quietMs: number;
  readonly maxMs: number;
  /** Whether `minMs` excludes the time that it takes to cause the fault. */
  readonly startsOnceCaused?: boolean;
}

/** The deploy makes a frozen list wholly wrong within 16 s. */
const HOLD: Hold = { minMs: 22_000, quietMs: 10_000, maxMs: 60_000 };
/** For faults that are over before the requests are judged. */
const BRIEF: Hold = { ...HOLD, minMs: 12_000 };
/** A wrong MTU begins to matter with the deploy's next step. */
const LATE_ONSET: Hold = { ...HOLD, minMs: 28_000 };
/** A list freezes only once the database has used up the room in its files. */
const REFUSED_WRITES: Hold = { ...HOLD, startsOnceCaused: true };
/** By default, HAProxy drops its servers after 30 s without an answer. */
const ABSENT_AGENT: Hold = { ...HOLD, minMs: 40_000 };
export const BLOCKED_MS = 30_000;
/** The main thread resumes by itself, so a longer hold would count that as a recovery. */
const BLOCKED: Hold = { ...HOLD, minMs: BLOCKED_MS, maxMs: BLOCKED_MS };
export const FLAP = { downMs: 9000, upMs: 5000 } as const;
/** Only a whole flap without a bad request shows that the flapping no longer matters. */
const FLAPS: Hold = { minMs: 42_000, quietMs: FLAP.downMs + FLAP.upMs + 2000, maxMs: 90_000 };

/** The rows of the first table, which has a column for each kind of host. */
export const HOST_FAULTS = {
  crash: "agent crashes and restarts",
  stop: "agent is stopped",
  freeze: "agent freezes",
  "power-loss": "power loss",
  "full-disk": "full disk",
  "slow-syncs": "syncs take 2 s",
  mute: "nothing that the host sends arrives",
  "packet-loss": "10 % of Patina's packets are lost",
  mtu: "wrong MTU",
  clock: "clock steps by an hour",
} as const;

/** The rows of the second table. */
export const FURTHER_FAULTS = {
  "service-crash": "a service with the default check crashes",
  "closed-gossip": "one worker's gossip port is closed",
  flapping: "a worker's link is down for 9 s and up for 5 s, in turn",
  "blocked-thread": "main thread blocked for 30 seconds, with two resolvers",
  "bulk-load": "bulk load at one worker",
  "lost-store": "lost checkpoint store and name server",
  "lost-region": "lost region",
  "lost-global-tier": "lost global tier",
  "both-routers": "double fault: one router was cut off, then the other fails",
  upgrade: "rolling upgrade from the last release",
} as const;

export type FaultName = keyof typeof HOST_FAULTS | keyof typeof FURTHER_FAULTS;
export const TITLES: Readonly<Record<FaultName, string>> = { ...HOST_FAULTS, ...FURTHER_FAULTS };

export interface Case {
  readonly name: string;
  readonly fault: FaultName;
  readonly targets: readonly Target[];
  readonly hold: Hold;
  /**
   * `flawless`: no request may fail or go to a worse region. All others forbid only "never": `own-dns` excuses the plain DNS client of a
   * host whose agent or network is broken, and `far-callers` the clients that need the global tier. `no-tcp` also excuses the
   * example proxy of a host that has no machine, and that no list can reach except in the small packets of the DNS.
   */
  readonly rule: "flawless" | "recovers" | "own-dns" | "no-tcp" | "far-callers";
  /** Whether the example proxy and HAProxy must also recover within `GOAL_SECONDS`. */
  readonly mustMeetGoal?: boolean;
}

const WORKERS = ["worker", "coordinator"] as const;
/** A router's fault joins the workers' where no request is expected to suffer from either. */
const ALL = [...WORKERS, "router"] as const;

function of(fault: FaultName, targets: Case["targets"], rule: Case["rule"], hold = HOLD): Case {
  return { name: fault, fault, targets, rule, hold };
}

function at(target: Target, fault: FaultName, rule: Case["rule"], hold = HOLD): Case {
  return { ...of(fault, [target], rule, hold), name: `${target}-${fault}` };
}

function atRouter(fault: FaultName, rule: Case["rule"] = "recovers"): Case {
  return at("router", fault, rule);
}

/**
 * The cases of the ten hosts, in the order of play. The upgrade needs a fleet of the last release, so it is first. A router may distrust a
 * region for a minute after its own absence, so other cases lie between those of routers.
 * Faults that the fleet remembers for minutes come last.
 */
export const CASES: readonly Case[] = [
  of("upgrade", [], "flawless", BRIEF),
  of("crash", ALL, "own-dns", BRIEF),
  atRouter("slow-syncs", "flawless"),
  of("slow-syncs", WORKERS, "flawless"),
  of("packet-loss", ALL, "flawless"),
  of("full-disk", ALL, "recovers"),
  of("clock", ALL, "recovers"),
  atRouter("freeze"),
  of("freeze", WORKERS, "own-dns", ABSENT_AGENT),
  atRouter("power-loss"),
  of("power-loss", WORKERS, "recovers"),
  atRouter("mute"),
  of("service-crash", ["near-worker"], "recovers"),
  of("closed-gossip", ["near-worker"], "own-dns"),
  { ...atRouter("mtu"), hold: LATE_ONSET },
  of("mute", WORKERS, "own-dns"),
  of("mtu", WORKERS, "own-dns", LATE_ONSET),
  of("both-routers", ["router"], "recovers"),
  of("lost-global-tier", [], "far-callers"),
  of("blocked-thread", WORKERS, "recovers", BLOCKED),
  of("bulk-load", ["near-worker"], "flawless"),
  of("flapping", ["worker"], "own-dns", FLAPS),
  of("lost-store", [], "recovers"),
  of("lost-region", [], "recovers"),
];

function withinGoal(fault: FaultName, rule: Case["rule"], hold = HOLD): Case[] {
  return (["proxy", "app"] as const).map((target) => ({ ...at(target, fault, rule, hold), mustMeetGoal: true }));
}

/**
 * The cases of both fleets of First steps, in the order of play. A host that loses contact twice in a row counts as flapping, so other
 * faults lie between those that cut it off. The proxy host's link never fails, because its clients could then reach no machine at all.
 */
export const FIRST_STEPS_CASES: readonly Case[] = [
  ...withinGoal("closed-gossip", "own-dns"),
  ...withinGoal("stop", "own-dns", ABSENT_AGENT),
  ...withinGoal("freeze", "own-dns", ABSENT_AGENT),
  ...withinGoal("full-disk", "recovers", REFUSED_WRITES),
  ...withinGoal("power-loss", "recovers"),
  at("proxy", "mtu", "no-tcp", LATE_ONSET),
  at("app", "mtu", "own-dns", LATE_ONSET),
  at("app", "flapping", "own-dns", FLAPS),
];
