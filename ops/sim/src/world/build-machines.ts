/** Creates the planned machines, and one more for every planned copy of a machine, which starts later. */
import { join } from "node:path";
import { holds, must } from "@patina/base";
import { SIM_CLUSTER } from "../cluster.ts";
import { addressOf, hexDigits, Machine } from "../machine/machine.ts";
import type { WrapStore } from "../machine/process.ts";
import type { World } from "./world.ts";

export function buildMachines(world: World, home: string, wrapStore: WrapStore | undefined): Machine[] {
  const { plan, rng, history, coverage } = world;
  const ids = Array.from({ length: plan.nodes }, () => hexDigits(rng, 32));
  const twins = plan.faults.flatMap(({ fault }) => (fault.kind === "twin" ? [must(ids[fault.node], "a node")] : []));
  return [...ids, ...twins].map(
    (nodeId, index) =>
      new Machine({
        index,
        nodeId,
        home: join(home, `node-${index}`),
        cluster: SIM_CLUSTER,
        seeds: [addressOf(0), addressOf(1)],
        evictAfterMs: plan.evictAfterMs,
        directMembersMax: plan.directMembersMax,
        rng: rng.fork(),
        wrapStore,
        report: {
          committed: (change, rows) => {
            const others = world.machines.filter((it) => it.index !== index);
            const isHeld = others.some(({ database }) =>
              holds(database?.holdings().get(change.origin), change.version),
            );
            history.committed(index, change, rows, isHeld);
            if (isHeld && twins.length === 0)
              history.violated("C6", `node ${index} issued version ${change.version} of ${change.origin} again`);
          },
          violated: (rule, what) => history.violated(rule, `node ${index}: ${what}`),
          mayForget: (chance) => world.history.chancesToForget.push(chance),
          tookPath: (path) => coverage.seen.add(path),
        },
      }),
  );
}
