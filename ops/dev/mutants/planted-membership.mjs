/** Planted bugs in membership. */
const MEMBERSHIP = "packages/membership/src";
const SEEDS = "ops/sim/src/run/few-seeds.sized.cpu.slow.test.ts";
const SCENARIOS = "ops/scenarios/src/scenarios.slow.test.ts";

export const PLANTED_MEMBERSHIP = [
  {
    name: "membership: a replayed datagram is a sign of life",
    file: `${MEMBERSHIP}/receiver.ts`,
    from: "if (messages.some((each) => this.#isMeantForUs(each, sender)))",
    to: "",
    test: `${MEMBERSHIP}/network.cpu.slow.test.ts`,
  },
  {
    name: "membership: an old copy of a disk answers for the later start",
    file: `${MEMBERSHIP}/receiver.ts`,
    from: "if (!this.#isLatestBoot(sender)) return;",
    to: "",
    test: "packages/replication/src/streams/superseded-state.test.ts",
  },
  {
    name: "membership: the boot number does not count",
    file: `${MEMBERSHIP}/member.ts`,
    from: "if (a.boot !== b.boot) return a.boot - b.boot;",
    to: "",
    test: SEEDS,
  },
  {
    name: "membership: a third party revives a dead member",
    file: `${MEMBERSHIP}/record-rules.ts`,
    from: 'source === "third-party" && revivesSameProcess',
    to: "false",
    test: SCENARIOS,
  },
  {
    name: "membership: a refutation does not outbid the accusation",
    file: `${MEMBERSHIP}/roster.ts`,
    from: "this.#setSelf({ ...this.#self, incarnation: incarnation + 1 });",
    to: "this.#setSelf({ ...this.#self, incarnation });",
    test: SEEDS,
  },
  {
    name: "membership: silence during a stall counts",
    file: `${MEMBERSHIP}/stall-detector.ts`,
    from: "    probe.cancel();\n",
    to: "",
    test: SCENARIOS,
  },
  {
    name: "membership: dead members are never called",
    file: `${MEMBERSHIP}/periodic-tasks.ts`,
    from: '    outbox.scheduleTask("reconnect", config.reconnectIntervalMs, now);\n    outbox.scheduleTask("reap"',
    to: '    outbox.scheduleTask("reap"',
    test: `${MEMBERSHIP}/network.cpu.slow.test.ts`,
  },
  {
    name: "membership: a refused connection starts no suspicion",
    file: `${MEMBERSHIP}/membership.ts`,
    from: "if (entry !== undefined) this.#memberStates.accuse(entry.member, now);",
    to: "",
    test: `${MEMBERSHIP}/membership.test.ts`,
  },
];
