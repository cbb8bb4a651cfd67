/** Checks the lookups that the guide mentions without showing their output. `hello` must run as m-1 in iad and m-2 in fra. */
import { type DevFleet, outputOf, runCommand } from "@patina/testkit";
import { expect } from "vitest";
import { PRINTED_PORTS, UNTIL_SETTLED } from "./guide-reader.ts";

const COUNT = "SELECT state, count(*) FROM machines GROUP BY state";

export async function expectMentionedLookups(fleet: DevFleet): Promise<void> {
  const [router, worker] = [fleet.api("global", 0), fleet.api("iad", 0)];
  const shift = Number(new URL(router).port) - PRINTED_PORTS.router;
  const dnsPort = String(PRINTED_PORTS.dns + shift);
  const consul = `http://127.0.0.1:${PRINTED_PORTS.consul + shift}`;
  const patina =
    (...args: string[]) =>
    async () =>
      outputOf(fleet.patina(...args));
  const run =
    (program: string, ...args: string[]) =>
    async () =>
      outputOf(runCommand(program, args));
  const query = (url: string, sql: string) => run("curl", "-s", url, "-d", JSON.stringify(sql));

  for (const [read, expected] of [
    [patina("apps", "list"), /hello +fra iad +healthy/],
    [patina("apps", "resolve", "hello"), /iad +serving +live +\S+ s +region +1/],
    [patina("apps", "explain", "hello"), /m-1 +10.0.0.7:8080 +iad-1 +nothing[^]*If nothing checks an endpoint/],
    [patina("query", "--all", COUNT), /iad +started +3/],
    [run("dig", "@127.0.0.1", "-p", dnsPort, "+short", "hello.patina.internal"), /^10\.[02]\.0\.7$/m],
    [run("curl", "-s", `${router}/v1/apps/hello/placement`), /"live","source":"region","instances":\[\{"id":"m-1"/],
    [run("curl", "-s", `${worker}/v1/apps/hello/shares`), /"iad","passing":1,"counted":1,"seats":1,"share":1/],
    [
      query(`${router}/v1/queries?scope=all`, COUNT),
      /"iad","started",3[^]*"answered":\["fra","iad","syd"\],"missing":\[\]/,
    ],
    [query(`${router}/v1/queries?scope=app:hello`, COUNT), /"answered":\["fra","iad"\],"missing":\[\]/],
    [
      query(`${worker}/v1/queries`, "SELECT * FROM machine"),
      /"status":400,"detail":"no such table: machine","code":"sql-error"/,
    ],
    [
      run("curl", "-si", `${consul}/v1/health/service/db?peer=staging`),
      /400 Bad Request[^]*Patina has no cluster peering\. Remove the parameter "peer", or send this request to Consul/,
    ],
  ] as const)
    await expect.poll(read, UNTIL_SETTLED).toMatch(expected);

  expect(await (await fetch(`${worker}/v1/openapi.json`)).json()).toMatchObject({
    paths: { "/v1/apps/{app}/endpoints": { get: { operationId: "getEndpoints", "x-patina-right": "discover" } } },
  });
}
