/** Stores that behave as Google's, R2 and B2 are documented to, or as self-hosted servers do, and the settings of buckets. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { ObjectStore } from "../object-store.ts";
import { openObjectStore } from "../open-object-store.ts";
import { type Habits, ImitatedProvider } from "../testing/s3/imitated-provider.ts";
import { examineStore } from "./examine-store.ts";
import { findSettings } from "./find-settings.ts";

const options = { wallMs: Date.now, nonce: "0123" };
const open = (url: string): ObjectStore => openObjectStore(url, { s3Limits: { outageMs: 0 } });

beforeEach(() => {
  const env = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
  for (const [name, value] of Object.entries({ ...env, AWS_PROFILE: undefined })) vi.stubEnv(name, value);
});
afterEach(() => vi.unstubAllEnvs());

async function start(habits: Habits): Promise<ImitatedProvider> {
  const provider = await ImitatedProvider.start(habits);
  onTestFinished(() => provider.stop());
  return provider;
}

test.each<[string, Habits]>([
  ["Google's", { conditions: "ignored", writeGapMs: 1000, deletesOnlyPresent: true }],
  ["B2", { conditions: "refused" }],
  ["Ceph with versioning", { conditions: "ignored", versioning: "Enabled" }],
  ["Ceph with suspended versioning", { remembersDeleted: true, versioning: "Suspended" }],
])("a store like %s is usable with the setting that is found", async (_, habits) => {
  const { url, objects } = await start(habits);
  expect((await examineStore(open(url), options)).level).toBe("unusable");
  const found = await findSettings(url, open, options);
  expect(found).toMatchObject({ store: `${url}&create_only=0`, level: "rendezvous-only" });
  expect([...objects.keys()].filter((key) => key.startsWith("doctor/"))).toEqual([]);
});

test("a store like R2 is fully usable, although it takes one write of a key each second", async () => {
  const { url } = await start({ writeGapMs: 1000 });
  expect((await examineStore(open(url), options)).level).toBe("create-only");
});

test.each<[string, Habits]>([
  ["MinIO, which closes the connection after a 412,", { closesAfter: 412 }],
  ["Ceph with a right to list only the prefix", { deniesReads: "of absent objects" }],
])("a store like %s is fully usable", async (_, habits) => {
  expect((await examineStore(open((await start(habits)).url), options)).level).toBe("create-only");
});

async function probesOf(habits: Habits, parameters = ""): Promise<Record<string, string>> {
  const { probes } = await examineStore(open((await start(habits)).url + parameters), options);
  return Object.fromEntries(probes.map(({ question, verdict, found }) => [question, `${verdict}: ${found}`]));
}

test("the advice on versioning and object lock warns a store that relies on conditional writes", async () => {
  const probes = await probesOf({});
  expect(probes["versioning"]).toMatch(/^advice: off.*spare bucket.*Ceph ignores If-None-Match/);
  expect(probes["object lock"]).toMatch(/^advice: off.*turns versioning on/);
  expect((await probesOf({}, "&create_only=0"))["versioning"]).toBe("advice: off: deleted objects cannot be recovered");
});

test("versioning is named as the likely cause of overwrites, but only if the bucket has it", async () => {
  const probes = await probesOf({ conditions: "ignored", versioning: "Enabled" });
  expect(probes["create-only writes"]).toMatch(/^bad: .*likely cause is the bucket's versioning.*create_only=0/);
  expect(probes["versioning"]).toMatch(/^advice: on, which is the likely reason/);
  expect((await probesOf({ conditions: "ignored" }))["create-only writes"]).not.toContain("versioning");
});

const locked = (retention: string): string =>
  `<ObjectLockEnabled>Enabled</ObjectLockEnabled>${retention && `<Rule><DefaultRetention>${retention}</DefaultRetention></Rule>`}`;

test.each([
  ["", "advice: off"],
  [locked(""), "advice: on, but the bucket has no default retention"],
  [locked("<Mode>GOVERNANCE</Mode><Days>0</Days>"), "advice: on, but the bucket has no default retention"],
  [
    locked("<Mode>GOVERNANCE</Mode><Days>30</Days>"),
    "good: on: each version is locked for 30 days, in governance mode",
  ],
  [
    locked("<Mode>COMPLIANCE</Mode><Years>1</Years>"),
    "good: on: each version is locked for 1 year, in compliance mode",
  ],
])("the object lock %j gets the verdict %s", async (objectLock, found) => {
  expect((await probesOf({ objectLock }))["object lock"]).toContain(found);
});

test("deleting an absent object succeeds at a store like Google's", async () => {
  const { url } = await start({ deletesOnlyPresent: true });
  await expect(open(url).delete("a")).resolves.toBeUndefined();
});

test("an object that appears between a HEAD and its LIST exists", async () => {
  const provider = await start({});
  // The HEAD is the first exchange, and the object is there for every later one.
  const push = provider.exchanges.push.bind(provider.exchanges);
  provider.exchanges.push = (exchange) => {
    provider.objects.set("a", { bytes: Buffer.from("first"), atMs: Date.now() });
    return push(exchange);
  };
  expect(await open(`${provider.url}&create_only=0`).putIfAbsent("a", Buffer.from("second"))).toBe("exists");
  expect(provider.exchanges.map(({ method }) => method)).toEqual(["HEAD", "LIST"]);
});

const days = (n: number): string => `<Expiration><Days>${n}</Days></Expiration>`;

test.each([
  [days(30), "advice", "rule old deletes objects after 30 days"],
  [days(7), "advice", "after 7 days"],
  [days(6), "bad", "can destroy the newest checkpoint"],
  [`<Filter><Prefix>v1/iad/img</Prefix></Filter>${days(1)}`, "bad", "after 1 days"],
  [`<Filter><Prefix>logs/</Prefix></Filter>${days(1)}`, "good", "no lifecycle rule"],
  [`<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>${days(1)}`, "good", "no lifecycle rule"],
  ["<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>", "good", "no lifecycle rule"],
  ["<Expiration><Date>2031-01-01T00:00:00Z</Date></Expiration>", "bad", "all objects from 2031-01-01 on"],
  ["<Transition><Days>2</Days><StorageClass>GLACIER</StorageClass></Transition>", "bad", "archives objects"],
  ["<Transition><Days>2</Days><StorageClass>GLACIER_IR</StorageClass></Transition>", "good", "no lifecycle rule"],
])("the rule %s is %s", async (rule, verdict, found) => {
  const { url } = await start({ lifecycle: `<Rule><ID>old</ID><Status>Enabled</Status>${rule}</Rule>` });
  const { probes } = await examineStore(open(url), options);
  expect(probes).toContainEqual({ question: "expiry", verdict, found: expect.stringContaining(found) as string });
});

const noncurrent = (more = ""): string =>
  `<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays>${more}</NoncurrentVersionExpiration>`;

test.each<[Habits["versioning"], string, string, string]>([
  [undefined, days(30), "good", "keeps none"],
  ["Enabled", days(30), "advice", "pruning frees no space"],
  ["Suspended", days(30), "advice", "pruning frees no space"],
  ["Enabled", noncurrent(), "good", "after 30 days"],
  ["Enabled", `<Filter><Prefix>v1/</Prefix></Filter>${noncurrent()}`, "good", "after 30 days"],
  ["Enabled", `<Filter><Prefix>v1/iad/</Prefix></Filter>${noncurrent()}`, "advice", "whole prefix"],
  ["Enabled", `<Filter><ObjectSizeLessThan>100</ObjectSizeLessThan></Filter>${noncurrent()}`, "advice", "whole prefix"],
  ["Enabled", noncurrent("<NewerNoncurrentVersions>1</NewerNoncurrentVersions>"), "advice", "never expire"],
])(
  "old versions with versioning %s and the rule %s are %s, and the store stays usable",
  async (versioning, rule, verdict, found) => {
    const { url } = await start({
      ...(versioning && { versioning }),
      lifecycle: `<Rule><Status>Enabled</Status>${rule}</Rule>`,
    });
    const { level, probes } = await examineStore(open(url), options);
    expect(probes).toContainEqual({
      question: "old versions",
      verdict,
      found: expect.stringContaining(found) as string,
    });
    expect(level).toBe("create-only");
  },
);

test.each([403, 409] as const)("a bucket of R2 stays usable under a lock rule that answers %i", async (locksWith) => {
  const provider = await start({});
  await open(provider.url).putIfAbsent("v1/old", Buffer.from("first"));
  provider.habits = { locksWith };
  const reopened = open(provider.url);
  expect(await reopened.putIfAbsent("v1/new", Buffer.from("first"))).toBe("created");
  expect(await reopened.putIfAbsent("v1/old", Buffer.from("second"))).toBe("exists");
  await expect(reopened.delete("v1/old")).rejects.toMatchObject({ code: "object-store-access-denied" });
  expect(provider.exchanges.filter(({ method }) => method === "DELETE")).toHaveLength(1);
  const { level, probes } = await examineStore(reopened, options);
  expect(level).toBe("create-only");
  expect(probes.find(({ question }) => question === "delete")?.found).toContain("a lock rule");
});
