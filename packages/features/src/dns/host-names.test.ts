/** Machines that are registered by host name, while the resolver answers, fails or hangs. */
import { expect, test } from "vitest";
import type { Endpoint } from "./answer.js";
import { HostNames, type Lookup } from "./host-names.js";

const named = (host: string): Endpoint => ({ host, family: "name", port: 80, priority: 0 });
const names = (lookup: Lookup, keepMs = 0): HostNames => new HostNames({ domain: "apps.internal", keepMs, lookup });
const hostsOf = async (hosts: HostNames, ...endpoints: Endpoint[]): Promise<string[]> =>
  (await hosts.addressed(endpoints)).map(({ host, family, port }) => `${family} ${host} ${port}`);

test("a name has all its addresses, and keeps them while the resolver fails", async () => {
  let isFailing = false;
  const hosts = names(async () => {
    if (isFailing) throw new Error("SERVFAIL");
    return [
      { address: "10.0.0.1", family: 4 },
      { address: "fdaa::1", family: 6 },
    ];
  });
  const known = ["4 10.0.0.1 80", "6 fdaa::1 80"];
  const ip: Endpoint = { host: "10.9.9.9", family: 4, port: 0, priority: 1 };
  expect(await hostsOf(hosts, named("db"), ip)).toEqual([...known, "4 10.9.9.9 0"]);
  isFailing = true;
  expect(await hostsOf(hosts, named("db"))).toEqual(known);
});

test("each name is looked up once at a time, and others do not wait for a resolver that hangs", async () => {
  const asked: string[] = [];
  const hosts = names(async (name) => {
    asked.push(name);
    return name === "slow" ? new Promise(() => undefined) : [{ address: "10.0.0.1", family: 4 }];
  }, 60_000);
  const slow = Promise.all([hostsOf(hosts, named("slow")), hostsOf(hosts, named("slow"))]);
  expect(await hostsOf(hosts, named("db"))).toEqual(["4 10.0.0.1 80"]);
  expect(await hostsOf(hosts, named("db"))).toEqual(["4 10.0.0.1 80"]);
  expect(await slow).toEqual([[], []]);
  expect(asked).toEqual(["slow", "db"]);
});

test("names of the server's own domain are not looked up", async () => {
  const asked: string[] = [];
  const hosts = names(async (name) => (asked.push(name), [{ address: "10.0.0.1", family: 4 }]));
  expect(await hostsOf(hosts, named("web.apps.internal"), named("apps.internal"))).toEqual([]);
  expect(asked).toEqual([]);
});
