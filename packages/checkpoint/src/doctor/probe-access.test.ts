/** What doctor sends to the fleet's other stores, and what it concludes from responses that real servers rarely give. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { type FleetStore, OTHER_STORES_MAX, planComparisons } from "./access-verdict.ts";
import { probeAccess } from "./probe-access.ts";

type Reply = readonly [status: number, body: string] | "silence";
/** Gets a request such as `fra LIST iad`, in which the key of fra lists the store of iad. Undefined allows it. */
type Rule = (request: string) => Reply | undefined;

const error = (status: number, code: string): Reply => [status, `<Error><Code>${code}</Code></Error>`];
const DENIED = error(403, "AccessDenied");
const listing = (contents: string): Reply => [
  200,
  `<ListBucketResult><Name>b</Name><IsTruncated>false</IsTruncated>${contents}</ListBucketResult>`,
];
const ONE_OBJECT = listing(
  "<Contents><Key>v1/a</Key><Size>1</Size><LastModified>2027-01-01T00:00:00Z</LastModified></Contents>",
);
const isForeign = (request: string): boolean => request.split(" ")[0] !== request.split(" ")[2];
const confined: Rule = (request) => (isForeign(request) ? DENIED : undefined);

/** Each store is a bucket, and has a key of the same name. */
async function start(rule: Rule): Promise<{ store: (name: string) => FleetStore; requests: string[] }> {
  const requests: string[] = [];
  const server = createServer(({ url = "", method, headers }, response) => {
    const verb = url.includes("list-type") ? "LIST" : method;
    const request = `${/Credential=(\w+)/.exec(headers.authorization ?? "")?.[1]} ${verb} ${url.split("/")[1]}`;
    requests.push(request);
    const reply = rule(request) ?? (verb === "LIST" ? ONE_OBJECT : [206, "x"]);
    if (reply !== "silence") response.writeHead(reply[0]).end(reply[1]);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const store = (name: string): FleetStore => ({
    name,
    url: `s3://${name}?endpoint=${endpoint}`,
    credentials: { accessKeyId: name, secretAccessKey: "secret" },
  });
  return { store, requests };
}

async function verdictsOf(store: FleetStore, others: FleetStore[], requestMs?: number): Promise<string[]> {
  return (await probeAccess(store, others, requestMs)).map(({ verdict, found }) => `${verdict}: ${found}`);
}

test("clear denials are good, and take only lists and reads", async () => {
  const { store, requests } = await start(confined);
  expect(await verdictsOf(store("fra"), [store("iad")])).toEqual([
    "good: in iad: listing and reading are denied. Writing and deleting are not tested",
    "good: with the key of iad: listing and reading are denied. Writing and deleting are not tested",
  ]);
  expect(requests.sort().join()).toBe("fra GET iad,fra LIST fra,fra LIST iad,iad GET fra,iad LIST fra,iad LIST iad");
});

test.each<[string, Reply | undefined, string]>([
  ["fra GET iad", [206, "x"], "listing is denied, and reading is allowed. A stolen host"],
  ["fra LIST iad", ONE_OBJECT, "listing is allowed, and reading is denied. A stolen host"],
  ["fra LIST iad", [403, ""], "listing is unknown ("],
  ["fra LIST iad", error(403, "AllAccessDisabled"), "listing is unknown (AllAccessDisabled, with status 403)"],
  ["fra LIST iad", error(403, "InvalidAccessKeyId"), "listing is unknown (object-store-key-unknown)"],
  ["fra LIST iad", error(404, "NoSuchBucket"), "listing is unknown (object-store-bucket-absent)"],
  ["fra LIST iad", error(503, "SlowDown"), "listing is unknown (object-store-throttled)"],
  ["fra LIST iad", error(301, "PermanentRedirect"), "listing is unknown (object-store-region)"],
  ["fra GET iad", error(404, "NoSuchKey"), "reading is unknown (NoSuchKey, with status 404)"],
  ["fra LIST fra", DENIED, "unknown (the saved key cannot list its own store: access denied)"],
  ["iad LIST iad", listing(""), "reading is unknown (the store has no checkpoint yet)"],
  ["iad LIST iad", DENIED, "reading is unknown (no saved key can find an object to read)"],
])("if %s gets %j, the advice says: %s", async (odd, reply, words) => {
  const { store, requests } = await start((request) => (request === odd ? reply : confined(request)));
  const [to] = await verdictsOf(store("fra"), [store("iad")]);
  expect(to).toMatch(/^advice/);
  expect(to).toContain(words);
  expect(requests).toEqual([...new Set(requests)]);
});

test("a request that gets no response times out", async () => {
  const { store } = await start(() => "silence");
  for (const verdict of await verdictsOf(store("fra"), [store("iad")], 50))
    expect(verdict).toMatch(/^advice.*unknown.*object-store-timeout/);
});

test("an open store is named first, and does not hide the others", async () => {
  const { store } = await start((request) => (/^fra .* syd/.test(request) ? undefined : confined(request)));
  const [to, from] = await verdictsOf(store("fra"), ["iad", "syd", "nrt"].map(store));
  expect(to).toMatch(/^advice: in syd: listing and reading are allowed; in iad, nrt: listing and reading are denied/);
  expect(from).toMatch(/^good/);
});

test("a store without a saved key sends nothing, but the other stores' keys are tried on it", async () => {
  const { store, requests } = await start(() => undefined);
  const [to, from] = await verdictsOf({ ...store("fra"), credentials: undefined }, [store("iad")]);
  expect(to).toMatch(/^advice.*roles, profiles and your shell's keys are never tested/);
  expect(from).toContain("listing and reading are allowed");
  expect(requests).toEqual(["iad LIST iad", "iad LIST fra", "iad GET fra"]);
});

test("no key goes to another endpoint", async () => {
  const [here, there] = [await start(confined), await start(confined)];
  for (const verdict of await verdictsOf(here.store("fra"), [there.store("iad")]))
    expect(verdict).toMatch(/^advice.*unknown.*same endpoint/);
  expect([...here.requests, ...there.requests]).toEqual([]);
});

const at = (query: string): FleetStore => ({ name: "", url: `s3://bucket?${query}`, credentials: undefined });

test.each([
  ["endpoint=https://s3.example.net", "endpoint=https://S3.example.net:443/&profile=iad", true],
  ["endpoint=https://s3.example.net", "endpoint=http://s3.example.net", false],
  ["endpoint=https://s3.example.net/a", "endpoint=https://s3.example.net/b", false],
  ["endpoint=https://s3.example.net&region=us-east-1", "region=us-east-1", false],
  ["region=eu-central-1", "region=us-east-1", true],
  ["region=cn-north-1", "region=us-east-1", false],
  ["", "region=us-east-1", false],
  ["region=us-east-1", "region=us-east-1&profile=iad", false],
  ["profile=fra", "profile=iad", false],
])("%j and %j may be compared: %s", (one, other, isAllowed) => {
  expect(planComparisons(at(one), [at(other)])[0]?.obstacle === undefined).toBe(isAllowed);
});

test("only stores at the same endpoint count towards the limit", () => {
  const others = [at("region=cn-north-1"), ...Array.from({ length: OTHER_STORES_MAX + 1 }, () => at(""))];
  const plan = planComparisons(at(""), others);
  expect(plan.filter(({ obstacle }) => obstacle === undefined)).toHaveLength(OTHER_STORES_MAX);
  expect(plan.at(-1)?.obstacle?.reason).toBe("only 32 other stores are tested");
});
