/** A worker answers for its own region from a prepared text, which must never differ from the full answer or outlive a change. */
import { must } from "@patina/base";
import { DEFAULT_APP, Fleet, outputOf, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 2 }, machines: 4 });
});
afterAll(async () => fleet.stop());

interface Placement {
  readonly endpoints: readonly { readonly health: string }[];
}

async function ask(name: string): Promise<Placement> {
  const response = await fleet.host("iad-1").fetch(`/v1/apps/${name}/placement`);
  expect(response.status).toBe(200);
  return (await response.json()) as Placement;
}

async function untilPassing(count: number): Promise<void> {
  await until(`the prepared answer has ${count} passing machines`, async () => {
    return (await ask(DEFAULT_APP)).endpoints.filter(({ health }) => health === "passing").length === count;
  });
  // A name that needs decoding takes the long way.
  const encoded = `%${DEFAULT_APP.charCodeAt(0).toString(16)}${DEFAULT_APP.slice(1)}`;
  await expect
    .poll(async () => JSON.stringify(await ask(encoded)) === JSON.stringify(await ask(DEFAULT_APP)))
    .toBe(true);
}

test("the prepared answer follows starts, stops and drains at another worker", async () => {
  await untilPassing(4);
  const added = await fleet.machines.spread(DEFAULT_APP, 2, [must(fleet.workers[1], "a worker")]);
  await untilPassing(6);
  await fleet.machines.stop(added);
  await untilPassing(4);
  await outputOf(runPatina(["workers", "drain", "iad-2", "--region", "iad"], fleet.env));
  await untilPassing(2);
  await outputOf(runPatina(["workers", "resume", "iad-2", "--region", "iad"], fleet.env));
  await untilPassing(4);
});
