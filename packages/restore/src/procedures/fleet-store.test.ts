/** Which store, key and credentials a command picks once clusters have left the shared store. */
import { markMoved, openObjectStore, recordIncomingMove } from "@patina/checkpoint";
import { expect, test } from "vitest";
import { locateFleetStore } from "./fleet-store.ts";

const NO_AGENTS = { regions: {}, global: [] };

test("a cluster that is down follows only the move in which it took part", async () => {
  const shared = openObjectStore("memory:shared");
  for (const [to, cluster] of [
    ["memory:fra", "fra"],
    ["memory:rest", undefined],
  ] as const) {
    await markMoved(shared, to, cluster);
    for (const state of ["begun", "done"] as const)
      await recordIncomingMove(openObjectStore(to), state, shared.url, cluster);
  }
  const candidates = ["memory:fra", "memory:rest"].map((store) => ({ store, keyFile: undefined }));
  const fleet = {
    ...NO_AGENTS,
    checkpoints: shared.url,
    successors: { iad: candidates, fra: candidates.toReversed() },
  };
  expect((await locateFleetStore(fleet, "iad")).store).toBe("memory:rest");
  expect((await locateFleetStore(fleet, "fra")).store).toBe("memory:fra");
});

test("saved credentials go only to their own store, whatever URL an agent reports", async () => {
  const fra = {
    store: "s3://backups/fra",
    keyFile: "fra.json",
    credentials: { accessKeyId: "a", secretAccessKey: "b" },
  };
  const fleet = { ...NO_AGENTS, ownStores: { fra } };
  expect(await locateFleetStore(fleet, "fra")).toEqual({ ...fra, cluster: "fra" });
  const misled = { ...fleet, checkpoints_by_cluster: { fra: "s3://other/fra", iad: fra.store } };
  expect((await locateFleetStore(misled, "fra")).credentials).toBeUndefined();
  expect(await locateFleetStore(misled, "iad")).toEqual({ store: fra.store, cluster: "iad" });
});
