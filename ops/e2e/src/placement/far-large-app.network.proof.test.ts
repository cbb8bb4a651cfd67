/** An app of 10,000 machines crosses a slow, far line, and the apps beside it notice nothing. */
import { Fleet, type Host, needsRealNetwork, Observer, until } from "@patina/testkit";
import { expect, test } from "vitest";
import { untilConsistent } from "../testing/fleets.ts";

const MACHINES = 10_000;
const ARRIVES_WITHIN_MS = 120_000;

async function idsAt({ client }: Host): Promise<Set<string>> {
  const { endpoints = [] } = await client.request<{ endpoints?: { id: string }[] }>("/v1/apps/large/endpoints", {
    accept: [404, 503],
  });
  return new Set(endpoints.map(({ id }) => id));
}

async function untilListed(fleet: Fleet, asked: Host): Promise<void> {
  const isListed = async (): Promise<boolean> => {
    const ids = await idsAt(asked);
    return ids.size === MACHINES && fleet.machines.running("large").every(({ id }) => ids.has(id));
  };
  const tookMs = await until("the far worker lists the large app", isListed, ARRIVES_WITHIN_MS);
  console.log(`listed after ${(tookMs / 1000).toFixed(1)} s`);
}

test.each([
  // A router's catalog fetches whole rows, and does so before anybody asks.
  { form: "short records", settings: { consul: undefined, prometheus: undefined }, ofCatalog: [] },
  { form: "rows", settings: {}, ofCatalog: ["consul", "prometheus"] },
] as const)(
  "250 ms and 10 Mbit/s away, it arrives as $form and is redeployed",
  { ...needsRealNetwork(), timeout: 600_000 },
  async ({ settings, ofCatalog }) => {
    await Fleet.with({ network: "real", hosts: { global: 1, syd: 2, iad: 1, fra: 1 }, machines: 0 }, async (fleet) => {
      const [router, asked, far] = [fleet.host("global-1"), fleet.host("fra-1"), fleet.hosts("syd")];
      await fleet.machines.spread("large", MACHINES, far);
      await untilConsistent(fleet, ARRIVES_WITHIN_MS);
      await fleet.delay(far, 250);
      for (const host of far) fleet.limit(host, 10_000_000);
      await router.restart(settings);
      const at = (host: Host): boolean => host === router || host === asked;
      const observe = async (name: string): Promise<Observer> =>
        Observer.start(fleet, {
          apps: [],
          bystander: fleet.host(name),
          at,
          interfaces: ["endpoints", "everywhere", "watch", "dns", ...ofCatalog],
        });
      const observers = [await observe("syd-1"), await observe("iad-1")];

      await untilListed(fleet, asked);
      const former = fleet.machines.running("large");
      for (let from = 0; from < MACHINES; from += 500) {
        await fleet.machines.stop(former.slice(from, from + 500));
        await fleet.machines.spread("large", 500, far);
      }
      await untilListed(fleet, asked);

      for (const observer of observers)
        expect(await observer.stop()).toMatchObject({ bystanderLateSeconds: 0, falseAges: 0, falseAbsences: 0 });
    });
  },
);
