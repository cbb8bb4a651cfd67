/** Nodes that restart: all at once, or again and again. */
import { MembershipCluster, measureMassRestart } from "@patina/sim";
import { expectThat, type Scenario } from "./scenario.ts";

const SIZE = 60;

export const massRestart: Scenario = {
  id: "F1",
  title: "everybody restarts at once, and nobody stays invisible",
  play(seed) {
    const tookMs = measureMassRestart(SIZE, seed, 3000);
    return expectThat(tookMs < 20_000, `${SIZE} restarted nodes did not see each other within 20 s`);
  },
};

export const manyRestarts: Scenario = {
  id: "F6",
  title: "a node that restarts many times stays one node",
  play(seed) {
    const cluster = new MembershipCluster({ size: 6, seed });
    cluster.run(3000);
    for (let life = 0; life < 40; life++) {
      cluster.crash(5);
      cluster.run(300);
      cluster.start(5);
      cluster.run(500);
    }
    const sizes = cluster.up.map((node) => cluster.node(node).members().length);
    return [
      ...expectThat(
        cluster.runUntil(() => cluster.isConverged, 30_000),
        "the others do not see its last life",
      ),
      ...expectThat(Math.max(...sizes) === 5, `rosters of ${sizes.join(", ")} others for five nodes`),
    ];
  },
};
