/** Stores that behave as Google's, R2 and B2 are documented to, and buckets with lifecycle rules. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { ObjectStore } from "../object-store.js";
import { openObjectStore } from "../open-object-store.js";
import { type Habits, ImitatedProvider } from "../testing/s3/imitated-provider.js";
import { examineStore } from "./examine-store.js";
import { findSettings } from "./find-settings.js";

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
  [days(6), "bad", "can take the newest checkpoint"],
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
