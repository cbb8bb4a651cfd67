/** The kit's larger fleet of First steps also works on the real network, where a host's faults are the kernel's. */
import { Fleet, type Host, needsRealNetwork, TWO_REGIONS } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { addressesAt } from "../testing/lookups.ts";

test("traffic leaves a shared host while it is cut off or without power", needsRealNetwork(), async () => {
  const fleet = await Fleet.start({ ...TWO_REGIONS, network: "real" });
  onTestFinished(async () => fleet.stop());
  const [near, far] = [fleet.host("iad-2"), fleet.host("fra-1")];
  const expectAnswer = async ({ ip }: Host): Promise<void> => {
    await expect
      .poll(async () => addressesAt(fleet.host("iad-1"), "hello"), { timeout: 90_000, interval: 250 })
      .toEqual([ip]);
  };
  for (const { registrar } of [near, far]) registrar.add("hello");
  await expectAnswer(near);
  await fleet.cutOff([near]);
  await expectAnswer(far);
  await fleet.heal();
  await expectAnswer(near);
  await fleet.powerOff(near);
  await expectAnswer(far);
  await near.start();
  await expectAnswer(near);
});
