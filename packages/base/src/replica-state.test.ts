/** What a replica may do, for every combination of its signals. */
import { expect, test } from "vitest";
import { CURRENT_REPLICA, FORBIDDEN_WHILE, type ReplicaState, replicaStateOf, signalsOf } from "./replica-state.ts";

const FACTS = [
  "synced",
  "joining",
  "superseded",
  "stale",
  "stuck",
  "late",
  "uneven",
  "minority",
  "full",
  "gaps",
  "stream",
  "lowerPeer",
  "higherPeer",
] as const;
type Facts = Partial<Record<(typeof FACTS)[number], true>>;
type Action = keyof typeof FORBIDDEN_WHILE;
const ACTIONS = Object.keys(FORBIDDEN_WHILE) as Action[];

const ALL_FACTS = FACTS.reduce<Facts[]>((all, fact) => all.flatMap((it) => [it, { ...it, [fact]: true }]), [{}]);

function stateOf(it: Facts): ReplicaState {
  const agent = {
    hasSynced: !!it.synced,
    isJoining: !!it.joining,
    supersededBy: it.superseded && {},
    freshness: {
      staleSinceMs: it.stale && 0,
      isStuck: !!it.stuck,
      isUneven: !!it.uneven,
      late: { size: it.late ? 1 : 0 },
    },
    members: () =>
      [
        { nodeId: "a", state: it.lowerPeer ? "alive" : "suspect" },
        { nodeId: "c", state: it.higherPeer ? "alive" : "dead" },
      ] as const,
    reachable: () => (it.stream ? ["a"] : []),
  };
  const database = { refusesWrites: !!it.full, isComplete: !it.gaps };
  return replicaStateOf(signalsOf({ nodeId: "b", agent, database, isInMinority: () => !!it.minority }));
}

/** The rules of 0.5.0, whose agents run beside these, in terms of the raw signals. */
const RELEASED: Record<Action, (it: Facts) => boolean | undefined> = {
  "be-ready": (it) => it.synced && !it.joining && (!it.stuck || it.stream || !it.lowerPeer),
  serve: (it) => it.synced,
  "accept-writes": () => true,
  "expire-leases": () => true,
  "act-on-probes": () => true,
  "query-at-once": (it) => it.synced || it.full || it.superseded || it.stuck,
  "list-apps": (it) => it.synced || it.full,
  "finish-list": () => true,
  "report-empty": (it) => it.synced,
  "call-absent": (it) => it.synced && !it.stale,
  "count-as-current": (it) => it.synced && !it.stale,
  // In 0.5.0, these two were one rule. The election now decides whether an unfit agent has a replacement.
  publish: (it) => it.synced,
  "withdraw-apps": () => true,
  "stand-for-election": (it) => it.synced && !it.stuck && !it.full,
  "overrule-index": (it) => !it.stale && !it.gaps,
  coordinate: (it) => it.synced && !it.minority,
  "attract-commands": (it) => it.synced && !it.minority && !it.stale && !it.full, // 0.5.0 has no such rule.
  "update-records": (it) => it.synced,
  sign: (it) => it.synced,
  "back-up": (it) => it.synced && !it.gaps && !it.full,
  "trust-heartbeats": (it) => !it.late && !it.full,
  "prefer-own-writes": (it) => !it.full,
};
const ALL_STATES = ALL_FACTS.map((facts) => ({ facts, replica: stateOf(facts) }));

test.each(ACTIONS)("a replica may %s under the same signals as in 0.5.0", (action) => {
  const wrong = ALL_STATES.find(({ facts, replica }) => {
    const isAllowed = RELEASED[action](facts) === true;
    return replica.may(action) !== isAllowed || (replica.obstaclesTo(action).length === 0) !== isAllowed;
  });
  expect(wrong?.facts).toBeUndefined();
});

test.each(["superseded", "uneven"] as const)("%s forbids nothing itself, but is reported", (condition) => {
  expect(ALL_STATES.every(({ facts, replica }) => replica.is(condition) === !!facts[condition])).toBe(true);
});

test("a lone survivor stays ready, serves, signs and backs up, but claims nothing about the others", () => {
  const survivor = stateOf({ synced: true, stale: true, late: true, uneven: true, minority: true });
  const forbidden = ACTIONS.filter((action) => !survivor.may(action));
  expect(forbidden).toEqual([
    "call-absent",
    "count-as-current",
    "overrule-index",
    "coordinate",
    "attract-commands",
    "trust-heartbeats",
  ]);
});

test("during a restore, both generations stay ready, but only the old one calls an app absent", () => {
  const waiting = replicaStateOf({ ...CURRENT_REPLICA, isSwitching: () => true });
  const settling = replicaStateOf({ ...CURRENT_REPLICA, isSettling: () => true });
  const actions = ["be-ready", "publish", "report-empty", "accept-writes", "expire-leases", "back-up"] as const;
  expect(actions.filter((action) => waiting.may(action))).toEqual(["be-ready", "publish", "report-empty"]);
  expect(actions.filter((action) => settling.may(action))).toEqual([
    "be-ready",
    "publish",
    "accept-writes",
    "expire-leases",
  ]);
  expect([waiting.may("finish-list"), settling.may("finish-list")]).toEqual([true, false]);
});

test("the questions of a lookup never go through the members, even during a fault", () => {
  const costly = (): boolean => expect.unreachable("the members were read");
  const faults = { isStuck: () => true, refusesWrites: () => true };
  const members = { hasStream: costly, hasLowestId: costly };
  const replica = replicaStateOf({ ...CURRENT_REPLICA, ...faults, ...members });
  for (const action of ACTIONS.filter((it) => it !== "be-ready")) expect(() => replica.may(action)).not.toThrow();
});

test.each([
  [
    "isSwitching",
    "coordinate attract-commands sign back-up trust-heartbeats accept-writes expire-leases act-on-probes",
  ],
  [
    "isSettling",
    "finish-list report-empty call-absent withdraw-apps overrule-index coordinate sign back-up act-on-probes",
  ],
  ["isLeftBehind", "be-ready stand-for-election"],
])("during a restore, %s forbids exactly: %s", (signal, forbidden) => {
  const replica = replicaStateOf({ ...CURRENT_REPLICA, [signal]: () => true });
  expect(ACTIONS.filter((action) => !replica.may(action))).toEqual(forbidden.split(" "));
});
