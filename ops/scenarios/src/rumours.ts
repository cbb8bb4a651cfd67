/** Wrong records about a node: outdated, out of order, absurd, or about each other. */
import { MembershipCluster } from "@patina/sim";
import { recordOf, sendForged } from "./forged-datagrams.ts";
import { expectThat, type Scenario } from "./scenario.ts";

const stateAt = (cluster: MembershipCluster, observer: number, of: number): string | undefined =>
  cluster
    .node(observer)
    .members()
    .find(({ nodeId }) => nodeId === recordOf(of, 1, 0, "alive").nodeId)?.state;

export const noResurrection: Scenario = {
  id: "F2",
  title: "one that was away tells that the dead are alive, and nobody believes it",
  play(seed) {
    const cluster = new MembershipCluster({ size: 10, seed });
    cluster.run(5000);
    cluster.isolate(9);
    cluster.crash(3);
    cluster.run(60_000);
    cluster.seen.length = 0;
    cluster.partition([]);
    for (let i = 0; i < 5; i++) {
      for (const observer of [0, 4, 8])
        sendForged(cluster, observer, recordOf(9, 1, 50, "alive"), recordOf(3, 1, 40, "alive"));
      cluster.run(5000);
    }
    const risen = cluster.seen.filter(({ of, member }) => of === 3 && member.state === "alive");
    return expectThat(risen.length === 0, `node ${risen[0]?.by ?? ""} took the dead for alive`);
  },
};

export const staleAliveClaim: Scenario = {
  id: "F3",
  title: "a death with a higher incarnation is not forgotten for an older word of its own",
  play(seed) {
    const cluster = new MembershipCluster({ size: 5, seed });
    cluster.run(3000);
    cluster.crash(4);
    cluster.run(30_000);
    sendForged(cluster, 0, recordOf(1, 1, 9, "alive"), recordOf(4, 1, 10, "dead"));
    sendForged(cluster, 0, recordOf(4, 1, 2, "alive"));
    const stale = stateAt(cluster, 0, 4);
    sendForged(cluster, 0, recordOf(4, 1, 11, "alive"));
    return [
      ...expectThat(stale === "dead", `an older word raised it: ${stale}`),
      ...expectThat(stateAt(cluster, 0, 4) === "alive", "its own newer word did not"),
    ];
  },
};

export const absurdIncarnation: Scenario = {
  id: "F4",
  title: "an absurd incarnation does not make a node that is well unable to refute",
  play(seed) {
    const cluster = new MembershipCluster({ size: 6, seed });
    cluster.run(5000);
    for (const incarnation of [2 ** 32 - 1, Number.MAX_SAFE_INTEGER - 1, Number.MAX_SAFE_INTEGER]) {
      for (const observer of [0, 1, 2])
        sendForged(cluster, observer, recordOf(4, 1, 0, "alive"), recordOf(3, 1, incarnation, "dead"));
      cluster.run(40_000);
    }
    const states = [0, 1, 2, 4, 5].map((observer) => stateAt(cluster, observer, 3));
    return expectThat(
      states.every((state) => state === "alive"),
      `it is ${states.join(", ")}`,
    );
  },
};

export const mutualDeath: Scenario = {
  id: "F5",
  title: "two that take each other for dead make peace, and no flood",
  play(seed) {
    const cluster = new MembershipCluster({ size: 2, seed });
    cluster.run(3000);
    cluster.isolate(1);
    cluster.run(60_000);
    cluster.partition([]);
    cluster.sent.fill(0);
    const healedMs = cluster.nowMs;
    const isPeace = cluster.runUntil(() => cluster.isConverged, 30_000);
    cluster.run(1000);
    const perSecond = (1000 * Math.max(...cluster.sent)) / (cluster.nowMs - healedMs);
    return [
      ...expectThat(isPeace, "they still do not see each other after 30 s"),
      ...expectThat(perSecond < 30, `one of them sent ${Math.round(perSecond)} datagrams a second`),
    ];
  },
};
