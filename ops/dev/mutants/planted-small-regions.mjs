/** Planted bugs that let older data win in a small region. */
const REPLICATION = "packages/replication/src";
const STANDALONE = "ops/sim/src/standalone/standalone.cpu.slow.test.ts";

export const PLANTED_SMALL_REGIONS = [
  {
    name: "small regions: a peer's clean stop makes a stale replica current",
    file: `${REPLICATION}/freshness/measured-members.ts`,
    from: "this.#hasStoppedCleanly(node) && !this.#owing.has(node)",
    to: "this.#hasStoppedCleanly(node)",
    test: STANDALONE,
    complaint: /age: . lacks/,
  },
  {
    name: "small regions: a peer that is behind keeps a restarted agent unready",
    file: `${REPLICATION}/agent.ts`,
    from: "catchUpIfNoneAhead(this.reachable(), now)",
    to: "catchUpIfNoneAhead([], now)",
    test: STANDALONE,
    complaint: /ready: . is still/,
  },
  {
    name: "small regions: a host without seeds is ready at once",
    file: `${REPLICATION}/agent.ts`,
    from: "!knowsOfOthers(options)",
    to: "options.seeds.length === 0 || !knowsOfOthers(options)",
    test: STANDALONE,
    complaint: /early: /,
  },
  {
    name: "small regions: an older replica overwrites a router's cache at once",
    file: "packages/view/src/link/standing.ts",
    from: "KEEP_MS = 30_000",
    to: "KEEP_MS = 0",
    test: "packages/router/src/views/stale-region.test.ts",
  },
  {
    name: "a left-behind worker returns to the reverted lists when its agent reopens",
    file: "packages/view/src/worker/borrowed-region.ts",
    from: "this.#hasLender ? undefined : this.#inherited.get(app)",
    to: "undefined",
    test: "packages/router/src/views/left-behind.test.ts",
  },
  {
    name: "a settling region withdraws the apps that its peers are about to bring",
    file: "packages/publisher/src/publishing/index-audit.ts",
    from: "isLastRound && view.mayLackApps !== true",
    to: "isLastRound",
    test: "regional/src/publisher/audit.test.ts",
  },
  {
    name: "a busy replica takes one frame in each turn of the event loop",
    file: "packages/daemon/src/io/streams.ts",
    from: "allowSynchronousEvents: true",
    to: "allowSynchronousEvents: false",
    test: "packages/daemon/src/io/stream-backlog.test.ts",
  },
  {
    name: "a flood of frames fills the input queue",
    file: "packages/daemon/src/io/streams.ts",
    from: "socket.pause();",
    to: "",
    test: "packages/daemon/src/io/stream-backlog.test.ts",
  },
];
