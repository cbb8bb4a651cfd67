/** Accidents of what all workers depend on: the routers, the resolver and the store. */
import { must, type Rng } from "@patina/base";
import { expectThat } from "@patina/testkit";
import { GLOBAL, patina, REGIONS, type Scene } from "../world.ts";
import { fromNowOn, type Happening } from "./happening.ts";

/** Workers keep the machines of other regions as last known. */
export function routersDown({ fleet, claimed, blank }: Scene): Happening | undefined {
  const routers = fleet.hosts(GLOBAL);
  if (routers.some((host) => claimed.has(host))) return undefined;
  for (const host of routers) claimed.add(host);
  const isRecent = fromNowOn();
  return {
    to: "all routers",
    allowance: {
      endpoints: ({ at, machine, changedMs }) =>
        at.cluster !== machine.worker.cluster && (isRecent(changedMs) || blank.has(at)),
      revocations: (at, revokedMs) => at.cluster === GLOBAL && isRecent(revokedMs),
    },
    begin: async () => fleet.killAgents(GLOBAL),
    end: async () => fleet.startAgents(GLOBAL),
  };
}

/** Lookups fail at once, or time out. An agent's DNS keeps the addresses that it has, and cannot learn that of a new name. */
export function resolverDown({ fleet: { nameServer }, blank }: Scene, rng: Rng): Happening {
  const isRecent = fromNowOn();
  const hangs = rng.chance(0.5);
  return {
    to: hangs ? "the resolver, which hangs," : "the resolver",
    allowance: {
      endpoints: ({ at, through, kind, machine, changedMs }) => {
        const needsLookup = through.startsWith("dns") && !machine.address.startsWith(`${machine.ip}:`);
        return needsLookup && kind === "missing" && (isRecent(changedMs) || blank.has(at));
      },
    },
    begin: async () => (hangs ? nameServer.freeze() : nameServer.stop()),
    end: async () => (hangs ? nameServer.thaw() : nameServer.start()),
  };
}

export function storeDown({ store }: Scene): Happening | undefined {
  if (store === undefined) return undefined;
  return { to: "the store", allowance: {}, begin: async () => store.freeze(), end: async () => store.thaw() };
}

/** The bytes of all bases of a region change. Its backup must become restorable again without an operator, which may take a day. */
export function storeDamage(scene: Scene, rng: Rng): Happening | undefined {
  const { store } = scene;
  if (store === undefined) return undefined;
  const region = must(rng.pick(REGIONS), "a region");
  return {
    to: `the checkpoints of ${region}`,
    allowance: {},
    begin: async () => expectThat((await store.damage(`v1/${region}/img/`)).length > 0, `${region} has a base`),
    end: async () => patina(scene, "checkpoint", "verify", "latest", "--region", region),
  };
}
