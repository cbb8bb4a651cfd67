/** Nodes that lost all others, or that no longer receive anything. */
import { defaultMembershipConfig } from "@patina/membership";
import { MembershipCluster } from "@patina/sim";
import { expectThat, type Scenario } from "./scenario.ts";

export const isolatedNode: Scenario = {
  id: "F7",
  title: "a node that has lost everybody, its seeds among them, finds the others again",
  play(seed) {
    const cluster = new MembershipCluster({ size: 8, seed });
    cluster.run(5000);
    cluster.isolate(6);
    cluster.run(10 * 60_000);
    const left = cluster.node(6).aliveMembers().length;
    cluster.crash(0);
    cluster.crash(1);
    cluster.partition([]);
    return [
      ...expectThat(left === 0, `it still sees ${left} others after ten minutes alone`),
      ...expectThat(
        cluster.runUntil(() => cluster.isConverged, 120_000),
        "they are not one after two minutes",
      ),
    ];
  },
};

export const deafNode: Scenario = {
  id: "F8",
  title: "a node that hears nobody does not talk the others to death",
  play(seed) {
    const cluster = new MembershipCluster({ size: 30, seed });
    cluster.run(10_000);
    cluster.seen.length = 0;
    cluster.isolate(7, true);
    cluster.run(120_000);
    const accused = cluster.seen.filter(
      ({ by, of, member }) => by === 7 && of !== 7 && member.state === "suspect",
    ).length;
    const others = cluster.falseDeaths.filter(({ by, of }) => by !== 7 && of !== 7);
    return [
      ...expectThat(accused <= 12, `it accused ${accused} of 29 others`),
      ...expectThat(
        others.length === 0,
        `node ${others[0]?.by ?? ""} buried node ${others[0]?.of ?? ""} alive on its word`,
      ),
      ...expectThat(
        cluster.node(7).localHealth === defaultMembershipConfig.localHealthMax,
        "it does not take itself for the sick one",
      ),
    ];
  },
};
