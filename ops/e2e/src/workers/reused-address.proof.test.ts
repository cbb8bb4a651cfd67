/** A host dies, and a new worker gets its address. `fra-1` runs the last release, and resolves through the router. */
import { buildRelease, Fleet, type Host, LAST_RELEASE, needsRelease } from "@patina/testkit";
import { expect, test } from "vitest";
import { portOn, untilAll } from "../testing/failover-lists.ts";
import { overApi, overConsulApi, overStream, unqualifiedAt, withXds } from "../testing/local-lookups.ts";

async function put({ name, client }: Host, app: string, address: string): Promise<void> {
  const body = { id: `${app}-1`, app, address, worker: name, state: "started" };
  await client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

test("no interface fails open to an address that another worker has", needsRelease(LAST_RELEASE), async () =>
  Fleet.with({ hosts: { global: 1, iad: 3, fra: 1 }, machines: 0, settings: withXds }, async (fleet) => {
    const [survivor, dead, router] = [fleet.host("iad-1"), fleet.host("iad-3"), fleet.host("global-1")];
    const far = fleet.host("fra-1");
    await far.downgrade(buildRelease(LAST_RELEASE));
    const port = portOn(dead.name, 0);
    await put(dead, "payroll", `${dead.ip}:${port}`);
    await put(dead, "ledger", `${survivor.ip}:${port}`);
    await fleet.untilEqual("iad");
    await dead.kill();
    const explain = async (app: string): Promise<string> => (await fleet.patina("apps", "explain", app)).stdout;
    await expect.poll(async () => explain("payroll"), { timeout: 60_000 }).toContain("may still be running");

    const lookupsOf = async (app: string) => [
      ...(await unqualifiedAt(survivor, app)),
      overConsulApi(router, `${app}?dc=iad&passing`),
      ...(await Promise.all([router, far].map(async (host) => overStream(host, app)))),
      ...[router, far].map((host) => overApi(host, `${app}/endpoints`)),
    ];
    const [payroll, ledger] = [await lookupsOf("payroll"), await lookupsOf("ledger")];
    // With `passing`, Consul omits the machines to which Patina fails open.
    const failingOpen = (lookups: typeof payroll) => lookups.filter(({ name }) => !name.startsWith("Consul's"));
    await untilAll(failingOpen([...payroll, ...ledger]), dead.name);

    await put(survivor, "wiki", `${survivor.ip}:${port}`);
    await untilAll(ledger, "");
    await untilAll(failingOpen(payroll), dead.name);

    await fleet.add("iad", { settings: { "gossip.address": dead.gossip, "gossip.advertise": dead.gossip } });
    await untilAll(payroll, "");
    expect(await explain("payroll")).toMatch(/payroll is down[^]*belongs to iad-4 now[^]*workers remove iad-3/);
  }),
);
