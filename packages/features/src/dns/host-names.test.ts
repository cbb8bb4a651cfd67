/** Machines that are registered by host name, while the resolver answers, fails or hangs. */
import { defaultEndpointRules } from "@patina/endpoints";
import { expect, test } from "vitest";
import type { Lookup } from "../host-names.ts";
import { DOMAIN, type Served, Tiers } from "./testing/tiers.ts";

/** Every name is due again at once. */
const config = { domain: DOMAIN, ttlSeconds: 0, rules: defaultEndpointRules, recordsMax: 16 };

async function serve(lookup: Lookup | undefined, apps: Readonly<Record<string, string[]>>): Promise<Served> {
  const tiers = new Tiers();
  for (const [app, addresses] of Object.entries(apps)) tiers.run(app, "iad", addresses);
  return tiers.atRouter({ lookup, config });
}

test("a name has all its addresses, follows them, and keeps them while the resolver fails", async () => {
  let addresses: string[] | undefined = ["10.0.0.1", "fdaa::1"];
  let failures = 0;
  const lookup: Lookup = async () => {
    if (addresses === undefined) throw new Error(`SERVFAIL ${++failures}`);
    return addresses.map((address) => ({ address }));
  };
  const served = await serve(lookup, { db: ["Db:80", "10.9.9.9"] });
  expect([await served.find("db"), await served.find("db", "AAAA")]).toEqual(["10.0.0.1 10.9.9.9", "fdaa::1"]);
  addresses = ["10.0.0.2"];
  await expect.poll(async () => served.find("db")).toBe("10.0.0.2 10.9.9.9");
  addresses = undefined;
  await expect.poll(async () => [await served.find("db"), failures > 0]).toContain(true);
  expect(await served.find("db")).toBe("10.0.0.2 10.9.9.9");
});

test("a name that hangs is looked up once, and delays only the first answers of its own app", async () => {
  const asked: string[] = [];
  const lookup: Lookup = async (name) => {
    asked.push(name);
    return name === "hangs" ? new Promise(() => undefined) : [{ address: "10.0.0.1" }];
  };
  const served = await serve(lookup, { slow: ["hangs:80"], mixed: ["hangs:80", "10.0.0.2"], db: ["db:80"] });
  const slow = Promise.all([served.find("slow"), served.find("mixed")]);
  expect(await Promise.race([slow, served.find("db")])).toBe("10.0.0.1");
  expect(await slow).toEqual(["SERVFAIL", "10.0.0.2"]);
  expect(asked.filter((name) => name === "hangs")).toHaveLength(1);
});

test("many names that hang hold up no other app, not even one that shares a name that waits behind them", async () => {
  const lookup: Lookup = async (name) => (name === "db" ? [{ address: "10.0.0.1" }] : new Promise(() => undefined));
  const hanging = Array.from({ length: 100 }, (_, n) => `hangs-${n}:80`);
  const served = await serve(lookup, { far: [...hanging, "db:80"], db: ["db:80"] });
  await served.find("far");
  await expect.poll(async () => served.find("db")).toBe("10.0.0.1");
});

test("names of the server's own domain are not looked up", async () => {
  const asked: string[] = [];
  const lookup: Lookup = async (name) => (asked.push(name), [{ address: "10.0.0.1" }]);
  const served = await serve(lookup, { web: [`web.${DOMAIN}`, DOMAIN] });
  expect([await served.find("web"), asked]).toEqual(["SERVFAIL", []]);
});

test("the system's resolver gives the address of an SRV target, which comes once for all its ports", async () => {
  const served = await serve(undefined, { web: ["localhost:80", "localhost:81"] });
  const { answers, additionals = [] } = await served.ask("_http._tcp.web", "SRV");
  expect(answers).toMatchObject(Array(2).fill({ data: { target: "localhost" } }));
  expect(additionals.filter(({ type }) => type === "A")).toMatchObject([{ name: "localhost", data: "127.0.0.1" }]);
});
