/** Planted bugs that bring deleted rows back, or that let a node write from an old copy of its disk. */

const AGENT = "packages/agent/src";
const EXPLORED = "ops/sim/src/explore/explore.test.ts";
const SEEDS = "ops/sim/src/run/few-seeds.test.ts";

export const PLANTED_IN_OLD_COPIES = [
  {
    name: "agent: a newcomer that reaches no seed speaks for its region",
    file: `${AGENT}/agent.ts`,
    from: "if (this.#isNewcomer) return this.#awaitPeers();",
    to: "",
    test: "packages/daemon/src/proof/lone-newcomer.test.ts",
  },
  {
    name: "agent: a newcomer that has never reached its seeds forgets deletions",
    file: `${AGENT}/replica/tombstone-gc.ts`,
    from: "if (!this.#hasJoined) return;",
    to: "",
    test: "packages/daemon/src/proof/lone-newcomer.test.ts",
  },
  {
    name: "agent: a node with an old copy of its disk reuses version numbers",
    file: `${AGENT}/replica/stale-disk-check.ts`,
    from: "if (version <= this.#issued || version === VERSION_MAX) return [];",
    to: "if (version >= 0) return [];",
    test: EXPLORED,
  },
  {
    name: "agent: a fork under the same version numbers is not detected",
    file: `${AGENT}/replica/stale-disk-check.ts`,
    from: "return chain === undefined || chain === link.chain ? [] : this.#abandon(END_REASONS.forked);",
    to: "return [];",
    test: `${AGENT}/replica/stale-disk-check.test.ts`,
  },
  {
    name: "store: a version is sent with rows whose deletion was forgotten",
    file: "packages/store/src/log/extract.ts",
    from: "bodyRowCount(change.body) === rows.length",
    to: "rows.length > 0",
    test: EXPLORED,
  },
  {
    name: "agent: an outdated copy keeps rows whose deletion the others have forgotten",
    file: `${AGENT}/replica/tombstone-gc.ts`,
    from: "if (isUnapplied && deletions.hasRowsUpTo(horizon)) return true;",
    to: "",
    test: EXPLORED,
  },
  {
    name: "agent: an old database stays in use after its node has had a newer one",
    file: `${AGENT}/replica/stale-disk-check.ts`,
    from: "return isReplaced ? this.#abandon(END_REASONS.replaced) : [];",
    to: "return [];",
    test: SEEDS,
  },
];
