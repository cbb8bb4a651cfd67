/** What self-hosted servers were seen to do, played by an imitation. `ops/e2e/src/recovery/s3-servers.proof.test.ts` runs the real ones. */
import { randomBytes } from "node:crypto";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ObjectStore } from "../object-store.ts";
import { type CheckpointStore, openCheckpointStore, openObjectStore } from "../open-object-store.ts";
import { type KeyRing, newKeyRing } from "../sealing/key-ring.ts";
import { startFaultProxy } from "../testing/s3/fault-proxy.ts";
import { type Habits, ImitatedProvider } from "../testing/s3/imitated-provider.ts";

const OPTIONS = { entropy: randomBytes, s3Limits: { outageMs: 0 } };
const open = (url: string): ObjectStore => openObjectStore(url, OPTIONS);
const [first, second] = [Buffer.from("first"), Buffer.from("second")];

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

describe.each([412, "every reply"] as const)("a server that closes its connection after %s", (closesAfter) => {
  test.each(["their own", "the same"])("lets one of eight writers with %s bytes win", async (kind) => {
    const { url, objects } = await start({ closesAfter });
    const writes = Array.from({ length: 8 }, (_, n) => Buffer.from(kind === "the same" ? kind : `writer ${n}`));
    const answers = await Promise.all(writes.map(async (bytes) => open(url).putIfAbsent("a", bytes)));
    expect(writes.filter((_, n) => answers[n] === "created")).toEqual([objects.get("a")?.bytes]);
  });

  test("serves a caller that makes only one attempt", async () => {
    const { url } = await start({ closesAfter, deniesReads: "of absent objects" });
    const store = openObjectStore(url, { s3Limits: { attempts: 1, outageMs: 0 } });
    expect([await store.putIfAbsent("a", first), await store.putIfAbsent("a", second)]).toEqual(["created", "exists"]);
    expect([await store.head("b"), await store.get("b"), await store.get("a")]).toEqual([undefined, undefined, first]);
  });
});

test("after a lost reply, a write counts as created only if the object is its own", async () => {
  const { url } = await start({});
  const endpoint = new URL(url).searchParams.get("endpoint") ?? "";
  const proxy = await startFaultProxy(endpoint);
  onTestFinished(proxy.stop);
  const store = open(url.replace(endpoint, proxy.endpoint));
  for (const outcome of ["created", "exists"]) {
    proxy.set({ kind: "lost-answer" }, { times: 1, isHit: (_, path) => path.startsWith("/bucket/a") });
    expect(await store.putIfAbsent("a", first)).toBe(outcome);
  }
});

describe("a denied read", () => {
  test("means absence if a list lacks the key, even if it has longer ones", async () => {
    const store = open((await start({ deniesReads: "of absent objects" })).url);
    await store.putIfAbsent("ab", first);
    expect([await store.get("a"), await store.head("a")]).toEqual([undefined, undefined]);
  });

  test.each([
    ["of all objects", "a"],
    ["and lists", "a"],
    ["and lists", "absent"],
  ] as const)("stays a refusal if the server denies reads %s, for the key %s", async (deniesReads, key) => {
    const store = open((await start({ deniesReads })).url);
    await store.putIfAbsent("a", first);
    await expect(store.get(key)).rejects.toMatchObject({ code: "object-store-access-denied" });
    await expect(store.head(key)).rejects.toMatchObject({ code: "object-store-access-denied" });
  });

  test.each(["get", "head"] as const)("is no refusal if the object appears between %s and the list", async (method) => {
    const provider = await start({ deniesReads: "of absent objects" });
    const push = provider.exchanges.push.bind(provider.exchanges);
    provider.exchanges.push = (exchange) => {
      provider.objects.set("a", { bytes: first, atMs: Date.now() });
      return push(exchange);
    };
    expect(await open(provider.url)[method]("a")).toBeDefined();
    expect(provider.exchanges).toHaveLength(3);
  });
});

describe("a server that ignores If-None-Match", () => {
  const IGNORING: Habits = { conditions: "ignored", versioning: "Enabled" };
  const REFUSAL = { code: "object-store-not-create-only" };
  const openAsAgent = async (url: string, ring?: KeyRing): Promise<CheckpointStore> =>
    openCheckpointStore(url, { ...OPTIONS, ring, isForAgent: true });

  test("is refused by a command, until it is repaired", async () => {
    const provider = await start(IGNORING);
    const store = await openCheckpointStore(provider.url, OPTIONS);
    await expect(store.putIfAbsent("a", first)).rejects.toMatchObject(REFUSAL);
    provider.habits = {};
    expect(await store.putIfAbsent("a", first)).toBe("created");
  });

  test("takes an agent's writes after a restart, and keeps existing objects", async () => {
    const [provider, ring] = [await start({}), newKeyRing("encrypted", randomBytes)];
    await (await openAsAgent(provider.url, ring)).putIfAbsent("a", first);
    provider.habits = IGNORING;
    const store = await openAsAgent(provider.url, ring);
    expect([await store.putIfAbsent("a", second), await store.putIfAbsent("b", second)]).toEqual(["exists", "created"]);
    expect(await store.get("a")).toEqual(first);
    expect(store.createOnly?.lastOverwriteError).toMatchObject(REFUSAL);
  });

  test("gets no new key from an agent, since two agents could each create one", async () => {
    const { url, objects } = await start(IGNORING);
    const store = await openAsAgent(url, newKeyRing("encrypted", randomBytes));
    await expect(store.putIfAbsent("a", first)).rejects.toMatchObject(REFUSAL);
    expect([...objects.keys()]).toEqual([".create-only"]);
  });
});
