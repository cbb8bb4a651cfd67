/** A healthy service stays listed at its present address, whatever the worker's name leads to. */
import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, type Host, needsRealNetwork, type Service, until } from "@patina/testkit";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { startRegistrar, startWebServer, untilRow } from "../testing/checked-service.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const LOCALHOST = "127.0.0.1 localhost\n";

describe("a worker with a name", needsRealNetwork(), () => {
  let fleet: Fleet;
  let host: Host;
  const programs: Service[] = [];

  beforeAll(async () => {
    fleet = await startQuietFleet({ iad: 2 }, {}, { network: "real" });
    host = fleet.host("iad-2");
  });
  afterEach(async () => {
    await Promise.all(programs.splice(0).map(async (program) => program.kill()));
    await host.client.transact(["DELETE FROM machines"]);
    writeFileSync(join(host.dir, "hosts"), LOCALHOST);
    await fleet.nameServer.start();
  });
  afterAll(async () => fleet.stop());

  /** The row must follow the service both ways, so that no earlier verdict passes the test. */
  async function expectFollowed(address: string): Promise<void> {
    await untilRow(host, `stopped ${address}:9000`);
    const web = startWebServer(host);
    programs.push(web);
    await untilRow(host, `started ${address}:9000`);
  }

  test("is checked after the resolver has stopped", async () => {
    programs.push(startRegistrar(host));
    await untilRow(host, `stopped ${host.address}:9000`);
    await fleet.nameServer.stop();
    await expectFollowed(host.address);
  });

  test("is checked by a registrar that starts without a resolver", async () => {
    await fleet.nameServer.stop();
    programs.push(startRegistrar(host));
    await expectFollowed(host.address);
  });

  test("with Debian's line passes its check, and its DNS gives its real address", async () => {
    writeFileSync(join(host.dir, "hosts"), `${LOCALHOST}127.0.1.1 ${host.address}\n`);
    programs.push(startRegistrar(host));
    await expectFollowed(host.address);
    const resolver = new Resolver();
    resolver.setServers([host.dns]);
    let found: string[] = [];
    const isAnswered = async (): Promise<boolean> =>
      (found = await resolver.resolve4("hello.patina.internal").catch(() => [])).length > 0;
    await until("the DNS has the app", isAnswered, WITHIN_MS);
    expect(found).toEqual([host.ip]);
  });

  test("is checked behind NAT, where packets to its outer address vanish", async () => {
    const outer = host.ip.replace(/\d+$/, "200");
    programs.push(startRegistrar(host, "--address", outer));
    await expectFollowed(outer);
  });

  test("has rows that follow the address of its agent", async () => {
    programs.push(startRegistrar(host));
    await expectFollowed(host.address);
    await host.restart({ "gossip.advertise": `${host.ip}:7946` });
    await untilRow(host, `started ${host.ip}:9000`);
  });
});
