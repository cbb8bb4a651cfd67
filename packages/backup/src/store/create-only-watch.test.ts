/** Members take turns to test a store that stops respecting If-None-Match, and report it. */
import { type Habits, ImitatedProvider } from "@patina/checkpoint/testing";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CREATE_ONLY_TEST_EVERY_MS, CreateOnlyWatch } from "./create-only-watch.ts";
import { openStore } from "./open-store.ts";

const NODES = ["a", "b", "c"];
const IGNORING: Habits = { conditions: "ignored", versioning: "Enabled" };

beforeEach(() => {
  const env = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
  for (const [name, value] of Object.entries({ ...env, AWS_PROFILE: undefined })) vi.stubEnv(name, value);
});
afterEach(() => vi.unstubAllEnvs());

interface Cluster {
  readonly provider: ImitatedProvider;
  readonly faults: () => string[];
  readonly pass: (periods: number) => Promise<void>;
}

/** Three members that have just started. */
async function startCluster(habits: Habits, parameters = ""): Promise<Cluster> {
  const provider = await ImitatedProvider.start(habits);
  onTestFinished(() => provider.stop());
  const open = async () => openStore({ store: provider.url + parameters }, { isForAgent: true, patience: "none" });
  const members = await Promise.all(
    NODES.map(async (self) => ({
      self,
      others: () => NODES.filter((node) => node !== self),
      watch: new CreateOnlyWatch(await open(), { debug: () => undefined }),
    })),
  );
  let nowMs = 0;
  const pass = async (periods: number): Promise<void> => {
    for (const endMs = nowMs + periods * CREATE_ONLY_TEST_EVERY_MS; nowMs < endMs; nowMs += 1000)
      for (const member of members) await member.watch.doWhatIsDue(member, nowMs);
  };
  await pass(1);
  return { provider, pass, faults: () => members.flatMap(({ watch }) => watch.fault ?? []) };
}

test("a cluster makes one request in each period", async () => {
  const { provider, pass, faults } = await startCluster({});
  provider.exchanges.length = 0;
  await pass(10);
  expect([provider.exchanges.length, faults()]).toEqual([10, []]);
});

test("one member reports within a period that the store ignores conditions, and all do after their turns", async () => {
  const { provider, pass, faults } = await startCluster({});
  provider.habits = IGNORING;
  await pass(1);
  expect(faults()).toEqual([expect.stringContaining("likely cause is the bucket's versioning")]);
  expect(faults()[0]).toContain(`patina fleet init --checkpoints '${provider.url}&create_only=0'`);
  await pass(NODES.length - 1);
  expect(faults()).toHaveLength(NODES.length);
});

test("a restarted member reports it at once, and stops when the store is repaired, but not when it fails", async () => {
  const { provider, pass, faults } = await startCluster(IGNORING);
  expect(faults()).toHaveLength(NODES.length);
  provider.habits = { keyId: "another" };
  await pass(NODES.length);
  expect(faults()).toHaveLength(NODES.length);
  provider.habits = {};
  await pass(NODES.length);
  expect(faults()).toEqual([]);
});

test("a store with create_only=0 is not tested", async () => {
  const { provider, pass, faults } = await startCluster(IGNORING, "&create_only=0");
  await pass(NODES.length);
  expect([provider.exchanges, faults()]).toEqual([[], []]);
});
