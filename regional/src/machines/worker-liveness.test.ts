/** Which workers run, and what an app's readers hear of it. */
import type { AgentEvent } from "@patina/replication";
import { CURRENT_REPLICA, must, replicaStateOf, type RowWrite, type Write } from "@patina/base";
import { defaultEndpointRules } from "@patina/endpoints";
import type { Member } from "@patina/membership";
import { systemNow } from "@patina/system";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { appsOn, machinesOf } from "./machines.ts";
import { openRegionStore, type RegionStore } from "../testing/region-store.ts";
import { OwnName } from "../workers/own-name.ts";
import { MachineAvailability } from "./machine-availability.ts";
import { WorkerLiveness } from "./worker-liveness.ts";

const log = { debug: () => undefined, info: () => undefined, warn: () => undefined };
const now = systemNow;
const member = (nodeId: string, state: Member["state"]): Member => {
  return { nodeId, state, address: "", boot: 1, incarnation: 0, meta: { api: "" } };
};

let region: RegionStore;
let members: Member[];
let onEvent: (event: AgentEvent) => void;
let liveness: WorkerLiveness;

beforeEach(() => {
  region = openRegionStore();
  members = [];
  const { database } = region;
  const [nodeId = ""] = database.origin.match(/^.{32}/) ?? [];
  liveness = new WorkerLiveness(
    {
      nodeId,
      database,
      log,
      now,
      credentials: undefined,
      addressesAtLastStop: new Map(),
      deadAtLastStop: new Set(),
      isContested: false,
      hasCaughtUpWith: () => true,
      members: () => members,
      onEvent: (listener) => void (onEvent = listener),
      recheckMembers: () => undefined,
      replica: replicaStateOf(CURRENT_REPLICA),
    },
    {
      routerReports: { recentlySeenAgents: () => undefined },
      askHost: (_, onResult) => onResult("inconclusive"),
      savedDownNodes: { read: () => [], save: () => undefined },
      ownAddress: "",
    },
  );
});

afterEach(() => {
  region.close();
});

test("an agent names its own worker once, and is neither ready nor writable before", async () => {
  const { database } = region;
  const write = async (one: Write) => must(database.commit([one], 1)[0], "an outcome");
  const ownName = new OwnName(
    { database, log, write, nodeId: database.owners.self.node, now, replica: replicaStateOf(CURRENT_REPLICA) },
    liveness,
  );
  liveness.start();
  expect(ownName.unreadyReasons).toEqual([expect.stringContaining("recording its worker's name")]);
  expect(ownName.writeRefusalError?.code).toBe("not-ready");
  ownName.tick();
  await vi.waitFor(() => expect([...database.workers.all().values()]).toEqual([database.owners.self.worker]), 20_000);
  const { head } = database.holdings().get(database.origin) ?? { head: 0 };
  for (let second = 0; second < 3; second++) ownName.tick();
  expect(database.holdings().get(database.origin)?.head).toBe(head);
  await expect.poll(() => [ownName.unreadyReasons, ownName.writeRefusalError]).toEqual([[], undefined]);
});

test("an agent that cannot record its worker's name becomes ready all the same", async () => {
  const { database } = region;
  const write = async (): Promise<never> => Promise.reject(new Error("the disk is full"));
  const ownName = new OwnName(
    { database, log, write, nodeId: database.owners.self.node, now, replica: replicaStateOf(CURRENT_REPLICA) },
    liveness,
  );
  ownName.tick();
  await expect.poll(() => ownName.unreadyReasons).toEqual([]);
  expect(database.workers.all().size).toBe(0);
});

test("machines of a worker that goes down are named until it returns, and only readers of their apps are told", () => {
  const { database, write } = region;
  const machine = (id: string, app: string, worker: string): RowWrite => {
    return { table: "machines", values: { id, app, worker, state: "started" } };
  };
  write(machine("m1", "web", "w-1"), machine("m2", "web", "w-2"), machine("m3", "db", "w-2"));
  for (const [node, worker] of [
    ["a", "w-1"],
    ["b", "w-2"],
  ] as const) {
    write(...database.workers.buildNameWrites(node, worker));
  }
  const told: (readonly string[])[] = [];
  liveness.onChanged((changed) => told.push(changed));
  const vouching = new MachineAvailability(
    { database, onEvent: () => undefined, now, replica: replicaStateOf(CURRENT_REPLICA) },
    liveness,
    defaultEndpointRules,
  );
  const hosts = (): unknown => machinesOf(database, vouching, "web", { limit: 10 }).hosts;
  members = [member("a", "alive"), member("b", "alive")];
  liveness.start();
  expect([hosts(), told]).toEqual([{ worker: {} }, []]);
  members = [member("a", "dead"), member("b", "alive")];
  onEvent({ kind: "member", member: member("a", "dead"), previous: "alive" });
  expect([hosts(), told, appsOn(database, ["w-1"])]).toEqual([{ worker: { "w-1": "dead" } }, [["w-1"]], ["web"]]);
  members = [member("a", "alive"), member("b", "alive")];
  onEvent({ kind: "member", member: member("a", "alive"), previous: "dead" });
  expect([hosts(), told]).toEqual([{ worker: {} }, [["w-1"], ["w-1"]]]);
});
