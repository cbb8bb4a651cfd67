/** Every interface sends a caller's traffic to its nearest region, in the shares of the weights. Names sort against the distances here. */
import { FLAWLESS, Fleet, type Host, needsRealNetwork, Observer, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

const INTERFACES = ["endpoints", "placement", "everywhere", "watch", "dns-nearest", "srv", "xds"] as const;
/** A router grades a region by its heartbeat only after 15 seconds. */
const STALE_AFTER_MS = 20_000;

describe("a router beside iad, and fra and syd far away", needsRealNetwork(), () => {
  let fleet: Fleet;
  let router: Host;
  beforeAll(async () => {
    const settings = ({ xds }: Host) => ({ xds: { address: xds } });
    fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 3, fra: 1, syd: 1 }, machines: 0, settings });
    router = fleet.host("global-1");
    await fleet.delay(fleet.hosts("fra"), 100);
    await fleet.delay(fleet.hosts("syd"), 240);
    // It would remember the short round trips from before the delays.
    await router.restart();
    const iad = fleet.hosts("iad").map((worker) => ({ app: "web", worker, weight: 19 }));
    const canary = { app: "web", worker: fleet.host("iad-1"), weight: 3 };
    await fleet.machines.start([...iad, canary]);
    await fleet.machines.spread("web", 2, fleet.hosts("fra"));
    await fleet.machines.spread("plain", 4, [fleet.host("iad-1"), fleet.host("fra-1")]);
  });
  afterAll(async () => fleet.stop());

  async function observe(at: (host: Host) => boolean): Promise<Observer> {
    const nearestFirst = ({ cluster }: Host): string[] => (cluster === "fra" ? ["fra", "iad"] : ["iad", "fra"]);
    return Observer.start(fleet, { apps: ["web", "plain"], interfaces: INTERFACES, lagMs: 5000, nearestFirst, at });
  }

  /** Waits until each question has been answered again, and returns what was misrouted. */
  async function misroutedIn(observer: Observer): Promise<string[]> {
    await observer.untilRight();
    const { findings } = await observer.stop();
    return findings.flatMap((it) => it.misrouted.map((why) => `${it.interface} of ${it.app} at ${it.host}: ${why}`));
  }

  test("a healthy fleet", async () => {
    const observer = await observe(({ name }) => name.endsWith("-1"));
    // Shares are judged once no start is within the lag.
    const beganMs = performance.now();
    await until("the machines' starts are older than the lag", () => performance.now() - beganMs > 5000);
    expect((await misroutedIn(observer)).join("\n")).toBe("");
    expect(observer.report()).toEqual(FLAWLESS);
  });

  test("a restarted router prefers the near region, although only the far one's heartbeats arrive", async () => {
    const end = fleet.drop(fleet.hosts("iad"), {
      to: [router],
      oneWay: true,
      toPort: Number(new URL(router.api).port),
    });
    const downMs = performance.now();
    await router.stop();
    await until("every heartbeat is stale", () => performance.now() - downMs > STALE_AFTER_MS, 2 * STALE_AFTER_MS);
    await router.start();
    try {
      const observer = await observe((host) => host === router);
      await until("only the heartbeat of iad is stale", async () => {
        const { regions } = await router.client.request<{ regions: { region: string; grade: string }[] }>(
          "/v1/regions",
        );
        return regions.every(({ region, grade }) => (grade === "fresh") === (region !== "iad"));
      });
      expect((await misroutedIn(observer)).join("\n")).toBe("");
    } finally {
      end();
    }
  });

  test("max_age leaves out a late worker's machines in every region, while /placement refuses them all", async () => {
    const late = fleet.host("iad-3");
    const end = fleet.drop([late], { to: [fleet.host("iad-1"), fleet.host("iad-2")], protocol: "tcp" });
    try {
      await fleet.machines.spread("other", 1, [late]);
      for (const { client } of [fleet.host("iad-1"), router, fleet.host("syd-1")]) {
        type List = { complete: boolean; ageMs: number; endpoints?: { worker: string }[] };
        const strict = async () =>
          client.request<List>("/v1/apps/web/endpoints?max_age=3&regions=iad", { accept: [503] });
        const isWithoutIt = async (): Promise<boolean> => {
          const { complete, ageMs, endpoints = [] } = await strict();
          return (
            !complete &&
            ageMs <= 3000 &&
            endpoints
              .map(({ worker }) => worker)
              .sort()
              .join() === "iad-1,iad-1,iad-2"
          );
        };
        await until("only the late worker is left out", isWithoutIt, 40_000);
      }
      const path = "/v1/apps/web/placement?max_age=3&regions=iad";
      expect(await router.client.request(path, { accept: [503] })).toMatchObject({ result: "unknown" });
    } finally {
      end();
    }
  });
});
