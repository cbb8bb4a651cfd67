/** An evicted member that returns enlists again under a new id. */
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 });
});

afterAll(async () => fleet.stop());

interface Members {
  readonly self: { readonly nodeId: string };
  readonly members: readonly { readonly nodeId: string; readonly state: string }[];
}

test("an evicted member returns under a new id and catches up", async () => {
  const [first, third, victim] = [fleet.client("iad-1"), fleet.client("iad-3"), fleet.host("iad-3")];
  await first.transact(["INSERT INTO machines (id, app, state) VALUES ('1', 'web', 'started')"]);
  await fleet.untilEqual("iad");
  const before = await third.request<{ holdings: object } & Members>("/v1/digest");
  const { self } = await third.request<Members>("/v1/members");

  const alive = await fleet.patina("workers", "remove", "--keep-rows", self.nodeId.slice(0, 12), "--region", "iad");
  expect([alive.status, alive.stderr]).toEqual([2, expect.stringContaining("as alive")]);
  await victim.kill();
  await until("the member is dead", async () => {
    const { members } = await first.request<Members>("/v1/members");
    return members.find(({ nodeId }) => nodeId === self.nodeId)?.state === "dead";
  });
  const evicted = await fleet.patina("workers", "remove", "--keep-rows", self.nodeId.slice(0, 12), "--region", "iad");
  expect([evicted.status, evicted.stdout]).toEqual([0, `${self.nodeId.slice(0, 12)} in iad is evicted\n`]);
  const again = await fleet.patina("workers", "remove", "--keep-rows", self.nodeId, "--region", "iad");
  expect(again.status, again.stderr).toBe(0);

  await victim.start();
  await until("the member has enlisted again", () => victim.log().includes("it rejoins under a new id"));
  await fleet.untilEqual("iad");
  const after = await third.request<{ holdings: object }>("/v1/digest");
  const ownOf = ({ holdings }: { holdings: object }) =>
    Object.keys(holdings).filter((it) => it.startsWith(self.nodeId));
  expect(ownOf(after).length).toBe(ownOf(before).length + 1); // The node has written under a second id.
  const { rows } = await third.query("SELECT id FROM machines");
  expect(rows).toEqual([["1"]]);
});
