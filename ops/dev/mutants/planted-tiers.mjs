/** Planted bugs between a region's publisher and a router's answer. Seeds of the simulation of all tiers must catch them. */
const SUMMARY = "packages/publisher/src";
const ROUTER = "packages/placement/src";
const STORE = "packages/database/src";
const FLEETS = "ops/sim/src/tiers/run/few-tier-seeds.sized.cpu.slow.test.ts";
const HISTORIES = "ops/sim/src/explore/tiers/histories.test.ts";
const AUDIT = `${SUMMARY}/publishing/index-audit.test.ts`;

export const PLANTED_TIERS = [
  {
    name: "an index row published again with the same class keeps its old stamp",
    file: `${STORE}/write/object-writes.ts`,
    from: "if (update.length === 0 && !evenIfUnchanged) return undefined;",
    to: "if (update.length === 0) return undefined;",
    test: "ops/sim/src/machine/store-suite.cpu.slow.test.ts",
  },
  {
    name: "an app forgets its latest stamp with a row that a local write renames",
    file: `${STORE}/write/version-writer.ts`,
    from: "recordIfAppChanged(row, hlc);",
    to: "",
    test: `${STORE}/rows/app-high.test.ts`,
  },
  {
    name: "an app forgets its latest stamp with a row that a peer renames",
    file: `${STORE}/apply/store-incoming-row.ts`,
    from: "table.recordIfRowLeftApp(lastKnownApp, app, clock.hlc);",
    to: "",
    test: `${STORE}/rows/app-high.test.ts`,
  },
  {
    name: "an app that returns without newer data loses to its own removal",
    file: `${SUMMARY}/withdrawn-stamps.ts`,
    from: "highWater > removedAt ? highWater : removedAt + 1n",
    to: "highWater > removedAt ? highWater : highWater",
    test: HISTORIES,
  },
  {
    name: "a publisher corrects no newer row while a member is dead",
    file: `${SUMMARY}/publishing/quorum.ts`,
    from: "isMajority(countSeen(voters, seen), voters.length)",
    to: "isMajority(countSeen(voters, seen), 2 * voters.length - 1)",
    test: HISTORIES,
  },
  {
    name: "the smaller part of a region removes apps that only the larger part has",
    file: `${SUMMARY}/publishing/quorum.ts`,
    from: "isMajority(countSeen(voters, seen), voters.length)",
    to: "isMajority(countSeen(voters, seen), 0)",
    test: AUDIT,
  },
  {
    name: "a publisher with half of its region leaves out an app that runs there",
    file: `${SUMMARY}/publishing/newer-rows.ts`,
    from: "return understatesApp && hasWaited;",
    to: "return false;",
    test: AUDIT,
  },
  {
    name: "a publisher takes its own earlier correction for newer data",
    file: `${SUMMARY}/publishing/row-comparison.ts`,
    from: "const CORRECTIONS_MAX = 64n;",
    to: "const CORRECTIONS_MAX = 0n;",
    test: HISTORIES,
  },
  {
    name: "a restored region leaves its rows in the generation that has ended",
    file: `${SUMMARY}/publishing/row-comparison.ts`,
    from: "isOutdated: predatesRestore",
    to: "isOutdated: false",
    test: HISTORIES,
  },
  {
    name: "an agent that stands in covers up the heartbeats of the agent that has recovered",
    file: `${SUMMARY}/publishing/publisher-failover.ts`,
    from: "this.#isStandingIn && !this.#skippedLastHeartbeat",
    to: "false",
    test: HISTORIES,
  },
  {
    name: "the brake lets a publisher that lost sight of its region withdraw everything",
    file: `${SUMMARY}/brake.ts`,
    from: "return total < withdrawFloor || total <= (advertised + alreadyRemoved) * withdrawFractionMax;",
    to: "return total < withdrawFloor || total <= advertised + alreadyRemoved;",
    test: FLEETS,
  },
  {
    name: "a publisher that takes the rest of its region for dead publishes beside them",
    file: `${SUMMARY}/publishing/election.ts`,
    from: "(isFirst && reachesHalf)",
    to: "isFirst",
    test: `${SUMMARY}/publishing/publisher-failover.test.ts`,
  },
  {
    name: "an agent that a clone has displaced keeps publishing",
    file: `${SUMMARY}/publishing/election.ts`,
    from: "this.#view.isContested !== true && ",
    to: "",
    test: `${SUMMARY}/publishing/publisher-failover.test.ts`,
  },
  {
    name: "an unfit agent keeps its place in its peers' election",
    file: `${SUMMARY}/publishing/election.ts`,
    from: "(isUnfit === true ? nodeId : [])",
    to: "(isUnfit === true ? [] : nodeId.slice(0, 0))",
    test: `${SUMMARY}/publishing/publisher-failover.test.ts`,
  },
  {
    name: "an unfit publisher waits until its peers ask",
    file: "packages/replication/src/freshness/freshness-monitor.ts",
    from: "else if (wasUnfit !== isUnfit)",
    to: "else if (wasUnfit !== isUnfit && stamp < 0)",
    test: "packages/replication/src/freshness/freshness-monitor.test.ts",
  },
  {
    name: "an audit leaves ghosts alone",
    file: `${SUMMARY}/ghost-rows.ts`,
    from: "if (ownRows.has(app)) continue;",
    to: "if (ownRows.size >= 0) continue;",
    test: FLEETS,
  },
  {
    name: "rows are not sent again after a failure",
    file: `${SUMMARY}/publishing/outbox.ts`,
    from: "this.#isRetrying = false;\n    return this.flush();",
    to: "return this.flush();",
    test: FLEETS,
  },
  {
    name: "a withdrawn row stays in the index",
    file: "packages/router/src/admission/index-writes.ts",
    from: "deleted: cls === undefined,",
    to: "deleted: false,",
    test: FLEETS,
  },
  {
    name: "the door lets every region write every region's rows",
    file: "packages/router/src/admission/admission.ts",
    from: "if (holder !== undefined && holder !== region) {",
    to: "if (holder !== undefined && holder === region && generation < 0) {",
    test: FLEETS,
  },
  {
    name: "a row stays in quarantine after it was put right",
    file: "packages/router/src/memory-index/row-filter.ts",
    from: "this.#quarantine.release(checkedRow);\n      return",
    to: "return",
    test: FLEETS,
  },
  {
    name: "a region whose rows are not all there yet is taken for one that has nothing else",
    file: `${ROUTER}/plan.ts`,
    from: "fib.appCountIn(region) < (regions.get(region)?.apps ?? 0)",
    to: "fib.appCountIn(region) < 0 * (regions.get(region)?.apps ?? 0)",
    test: FLEETS,
  },
];
