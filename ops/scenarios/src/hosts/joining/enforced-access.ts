/** Checks that every reader works in a fleet whose agents refuse callers without a credential. */
import { lookup, Resolver } from "node:dns/promises";
import { PatinaClient } from "@patina/api";
import { useCaller } from "@patina/fleet";
import { expectThat } from "@patina/testkit";
import { type BareFleet, say, WITHIN_MS } from "./bare-fleet.js";

const ROUTER = "https://global-1.internal:8080";
const IN_FRA = "https://fra-1.internal:8080";

/** The app `hello` runs at this host, in iad. */
export async function checkReaders(fleet: BareFleet, host: string): Promise<void> {
  const refused = await fetch("http://iad-1.internal:8080/v1/apps");
  expectThat(refused.status === 401, `a caller without a credential gets 401, not ${refused.status}`);
  useCaller(
    { regions: { fra: [{ name: "fra-1", api: IN_FRA }] }, global: [{ name: "global-1", api: ROUTER }] },
    fleet.env,
  );
  const placement = await new PatinaClient(IN_FRA).text("/v1/apps/hello/placement");
  expectThat(placement.includes(host), `an agent of fra finds the machine: ${placement}`);
  let isWatched = false;
  for await (const event of new PatinaClient(ROUTER).events("/v1/apps/hello/watch", { timeoutMs: WITHIN_MS })) {
    isWatched = JSON.stringify(event).includes(host);
    if (isWatched) break;
  }
  expectThat(isWatched, "a watch has the machine");
  const dns = new Resolver();
  dns.setServers([`${(await lookup("global-1.internal")).address}:5353`]);
  expectThat((await dns.resolve4("hello.patina.internal")).join() === host, "the DNS has the machine");
  await fleet.patina("checkpoint", "create", "--region", "iad");
  await fleet.patina("checkpoint", "verify", "latest", "--region", "iad");
  await fleet.eventually(["verify", "--all"], /(equal[^]*){9}/);
  say("ok: routers, borders, watches, DNS, checkpoints and verify work with enforced access");
}
